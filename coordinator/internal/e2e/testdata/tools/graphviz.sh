# shellcheck shell=bash
echo 'digraph { order -> invoice }' >flow.dot
expect '>invoice</text>' neato -Tsvg flow.dot
dot -Tpng -Tpdf -O flow.dot
expect PNG od -An -N4 -tx1z flow.dot.png
expect '^%PDF' head -c 4 flow.dot.pdf
hide_system_fonts
expect /env/fonts/DejaVuSerif.ttf dot -v -Tpng -O flow.dot
