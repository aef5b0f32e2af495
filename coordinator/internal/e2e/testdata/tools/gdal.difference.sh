# shellcheck shell=bash
export PROJ_NETWORK=OFF # Otherwise PROJ tries to download the grids.
# With the EGM96 geoid, the height is 51.97 m.
expect '^10 50 100$' gdaltransform -s_srs EPSG:4979 -t_srs EPSG:4326+5773 <<<'10 50 100'
# With the BETA2007 grid, the longitude is 9.998811.
expect '^9\.998807' gdaltransform -s_srs EPSG:4314 -t_srs EPSG:4258 <<<'10 50'
