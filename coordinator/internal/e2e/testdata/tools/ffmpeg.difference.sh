# shellcheck shell=bash
expect "Unknown encoder 'libtheora'" fails ffmpeg -i text.png -c:v libtheora theora.ogv
expect 'png .*-> vp8' ffmpeg -i text.png text.ogv
read -r _ _ version _ <<<"$(ffmpeg -version)"
if is_before "$version" 7.1; then
  expect '-> flac' ffmpeg -i tone.wav tone.ogg
  expect '-> ac3' ffmpeg -i tone.wav tone.mkv
else
  expect '-> vorbis' ffmpeg -i tone.wav tone.ogg
fi
