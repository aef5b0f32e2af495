# shellcheck shell=bash
gs -q -sDEVICE=pdfwrite -dPDFSETTINGS=/ebook -o small.pdf text.pdf
expect 'Invoice 2048' gs -q -sDEVICE=txtwrite -o - small.pdf
pdf2ps text.pdf text.ps
ps2pdf text.ps again.pdf
gs -q -sDEVICE=pgmraw -o page.pgm again.pdf
expect ' 00 00' od -An -tx1 page.pgm
