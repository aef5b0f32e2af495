# shellcheck shell=bash
qpdf --empty --pages text.pdf text.pdf -- --encrypt user owner 256 -- two.pdf
expect '^2$' qpdf --password=user --show-npages two.pdf
