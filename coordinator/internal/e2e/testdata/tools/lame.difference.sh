# shellcheck shell=bash
# sample.flac is tone.wav in a format that only libsndfile reads.
expect "Can't init infile" fails lame sample.flac sample.mp3
# The tag's encoding is Latin-1, in which ü is fc. In UTF-8 it is c3 bc.
lame --quiet --id3v1-only --tt ü tone.wav tone.mp3
tail -c 128 tone.mp3 >tag
read -r _ _ _ version _ <<<"$(lame --version)"
if is_before "$version" 4; then
  expect '^ 54 41 47 fc 00' od -An -tx1 tag
else
  expect '^ 54 41 47 c3 bc' od -An -tx1 tag
fi
