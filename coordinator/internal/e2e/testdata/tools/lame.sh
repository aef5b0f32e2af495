# shellcheck shell=bash
lame --quiet -V2 tone.wav tone.mp3
expect '8 kHz, 1 channel, .*Layer III' lame --decode tone.mp3 again.wav
expect '^RIFF' head -c 4 again.wav
