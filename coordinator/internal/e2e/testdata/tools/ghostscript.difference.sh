# shellcheck shell=bash
printf '%s\n' '%!' showpage >blank.ps
# Debian's build takes the size from this variable, or else from /etc/papersize.
PAPERSIZE=a4 ps2pdf blank.ps
expect '\[0 0 612 792\]' grep -a MediaBox blank.pdf
