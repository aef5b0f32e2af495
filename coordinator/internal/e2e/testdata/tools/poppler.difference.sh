# shellcheck shell=bash
# japanese.pdf has two characters in an encoding that needs a CMap.
read -r _ _ version <<<"$(pdftotext -v 2>&1)"
if is_before "$version" 25.02; then
  expect '日本' pdftotext japanese.pdf -
else
  expect "Missing language pack for 'Adobe-Japan1'" pdftotext japanese.pdf -
fi
