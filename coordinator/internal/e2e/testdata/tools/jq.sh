# shellcheck shell=bash
echo '[{"id": "a1", "n": 2}, {"id": "b", "n": 3}, {"id": "c2", "n": 4}]' >rows.json
expect '^6$' jq 'map(select(.id | test("[0-9]")).n) | add' rows.json
