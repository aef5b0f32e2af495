# shellcheck shell=bash
for pair in mp3:mp3 ogg:vorbis opus:opus m4a:aac flac:flac; do
  ffmpeg -v error -i tone.wav "tone.${pair%:*}"
  expect "Audio: ${pair#*:}" ffprobe "tone.${pair%:*}"
done
ffmpeg -v error -i text.png -vf drawtext=text=Draft -c:v libx264 text.mp4
expect 'Video: h264.* 400x100' ffprobe text.mp4
