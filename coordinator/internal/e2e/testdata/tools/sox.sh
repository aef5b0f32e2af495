# shellcheck shell=bash
for format in mp3 ogg flac; do
  sox tone.wav -r 16000 tone.$format
  expect 'Rough +frequency: +4[34][0-9]' sox tone.$format -n stat
done
sox tone.wav -n spectrogram
expect PNG od -An -N4 -tx1z spectrogram.png
