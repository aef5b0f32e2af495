name: gridctl
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: net
maintainer: Operators of the grid <root@localhost>
description: Submits jobs to the grid and fetches their results.
contents:
  - src: @BUILT@/gridctl
    dst: /usr/bin/gridctl
    file_info: {mode: 0755}
