# shellcheck shell=bash
# Debian's build prints Muller.
printf '%s\n' 'cat(iconv("M\u00fcller", "UTF-8", "ASCII//TRANSLIT"))' >ascii.R
expect '^M"uller$' Rscript ascii.R
