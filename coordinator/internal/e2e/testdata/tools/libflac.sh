# shellcheck shell=bash
flac -s tone.wav
expect '^8000$' metaflac --show-sample-rate tone.flac
flac -s -d tone.flac -o again.wav
cmp tone.wav again.wav
