# shellcheck shell=bash
for format in jpg tiff webp gif; do
  convert text.png -resize 50% "small.$format"
  expect ' 200x50 ' identify "small.$format"
done
mogrify -rotate 90 small.jpg
expect 'JPEG 50x200' identify small.jpg
expect 'PDF 200x50' magick text.pdf info:
expect '^1$' magick -size 99x40 xc:white -pointsize 30 -annotate +5+30 Draft -format '%[fx:minima<0.5]' info:
montage -label %f text.png text.png -geometry +0+0 sheet.png
expect 'PNG 800x' identify sheet.png
composite text.png text.png same.png
expect '^0' compare -metric AE text.png same.png null:
