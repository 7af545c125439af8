# The Debian package of a core's server. `.ci/core-deb` sets the variables and
# runs nfpm on this file.
name: outrider-core
arch: ${DEB_ARCH}
platform: linux
version: ${DEB_VERSION}
version_schema: none
section: net
priority: optional
maintainer: Outrider developers <outrider@localhost>
description: |-
  server of an Outrider core
  Units that never meet exchange encrypted messages through a core: one NATS server or
  three. This is the server program with its services; `outrider core provision`
  writes their settings.
license: Apache-2.0
mtime: 2026-01-01T00:00:00Z
depends:
  - outrider

contents:
  - src: ${DEB_STAGE}/nats-server
    dst: /usr/lib/outrider/nats-server
    expand: true
    file_info: {mode: 0755, mtime: 2026-01-01T00:00:00Z}
  - dst: /var/lib/outrider-core
    type: dir
    file_info: {mode: 0700, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-core.service
    dst: /usr/lib/systemd/system/outrider-core.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-core-desk.service
    dst: /usr/lib/systemd/system/outrider-core-desk.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: ${DEB_STAGE}/copyright
    dst: /usr/share/doc/outrider-core/copyright
    expand: true
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}

deb:
  compression: gzip
