# shellcheck shell=bash
expect 'Invoice 2048' tesseract text.png -
expect 'Invoice 2048' tesseract text.png - -l deu
tesseract text.png searchable pdf
expect '^%PDF' head -c 4 searchable.pdf
