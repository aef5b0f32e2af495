# shellcheck shell=bash
expect 'Invoice 2048' pdftotext text.pdf -
expect 'Invoice.*2048' pdftohtml -stdout text.pdf
expect Helvetica pdffonts text.pdf
pdfunite text.pdf text.pdf two.pdf
expect 'Pages: +2' pdfinfo two.pdf
pdfseparate two.pdf page%d.pdf
expect 'Pages: +1' pdfinfo page2.pdf
# The font is not embedded, so the page stays white without a substitute.
pdftoppm -gray -singlefile text.pdf page
expect ' 00 00' od -An -tx1 page.pgm
expect '<path' pdftocairo -svg text.pdf -
expect '^%!PS' pdftops text.pdf -
expect '^page +num' pdfimages -list text.pdf
hide_system_fonts
expect /env/fonts/DejaVuSerif.ttf pdffonts -subst times.pdf
