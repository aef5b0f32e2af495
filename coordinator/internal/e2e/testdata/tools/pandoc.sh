# shellcheck shell=bash
echo 'An *urgent* invoice' >note.md
pandoc note.md -o note.docx
expect '<em>urgent</em>' pandoc note.docx -t html
