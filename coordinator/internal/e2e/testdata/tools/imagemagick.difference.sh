# shellcheck shell=bash
# Debian's build clips the product to white, and so prints 0.25.
expect '^0\.5$' magick xc:'gray(50%)' -evaluate multiply 4 -evaluate divide 4 -format '%[fx:r]' info:
hide_system_fonts
expect 'unable to read font .Helvetica' fails magick -font Helvetica label:Draft label.png
magick label:Draft label.png
