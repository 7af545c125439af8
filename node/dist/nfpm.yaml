# The Debian package. `.ci/deb` sets the variables, adds the documents and runs nfpm.
name: outrider
arch: ${DEB_ARCH}
platform: linux
version: ${DEB_VERSION}
version_schema: none
section: net
priority: optional
maintainer: Outrider developers <outrider@localhost>
description: |-
  end-to-end encrypted messaging over a delay-tolerant mesh
  An Outrider node stores, carries and forwards chat, files, positions and ATAK
  traffic between machines with intermittent links. It needs no server.
license: Apache-2.0
mtime: 2026-01-01T00:00:00Z
depends:
  - passwd
recommends:
  - systemd
suggests:
  - nftables
  - network-manager
  - iw
  - ffmpeg
  - ntfs-3g
  - mtools
  - desktop-file-utils
  - x-terminal-emulator

contents:
  - src: ${DEB_STAGE}/outrider
    dst: /usr/bin/outrider
    expand: true
    file_info: {mode: 0755, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider.service
    dst: /usr/lib/systemd/system/outrider.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-archive.service
    dst: /usr/lib/systemd/system/outrider-archive.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-carry@.service
    dst: /usr/lib/systemd/system/outrider-carry@.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-setup.service
    dst: /usr/lib/systemd/system/outrider-setup.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-setup-drive@.service
    dst: /usr/lib/systemd/system/outrider-setup-drive@.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-key@.service
    dst: /usr/lib/systemd/system/outrider-key@.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-http.socket
    dst: /usr/lib/systemd/system/outrider-http.socket
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-http.service
    dst: /usr/lib/systemd/system/outrider-http.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/90-outrider.preset
    dst: /usr/lib/systemd/system-preset/90-outrider.preset
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/setup-hook
    dst: /usr/lib/outrider/setup-hook
    file_info: {mode: 0755, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/90-outrider-carry.rules
    dst: /usr/lib/udev/rules.d/90-outrider-carry.rules
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/carry-plugged
    dst: /usr/lib/outrider/carry-plugged
    file_info: {mode: 0755, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/host-helper
    dst: /usr/lib/outrider/host-helper
    file_info: {mode: 0755, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-host.socket
    dst: /usr/lib/systemd/system/outrider-host.socket
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-host@.service
    dst: /usr/lib/systemd/system/outrider-host@.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider-wifi.service
    dst: /usr/lib/systemd/system/outrider-wifi.service
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/networkmanager.conf
    dst: /usr/lib/NetworkManager/conf.d/outrider.conf
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider.desktop
    dst: /usr/share/applications/outrider.desktop
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: ${DEB_STAGE}/outrider.1.gz
    dst: /usr/share/man/man1/outrider.1.gz
    expand: true
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: ${DEB_STAGE}/bash
    dst: /usr/share/bash-completion/completions/outrider
    expand: true
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: ${DEB_STAGE}/zsh
    dst: /usr/share/zsh/vendor-completions/_outrider
    expand: true
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: ${DEB_STAGE}/fish
    dst: /usr/share/fish/vendor_completions.d/outrider.fish
    expand: true
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/outrider.toml
    dst: /usr/share/doc/outrider/examples/outrider.toml
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/grafana.json
    dst: /usr/share/doc/outrider/examples/grafana.json
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/alerts.yml
    dst: /usr/share/doc/outrider/examples/alerts.yml
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: node/dist/receiver.conf
    dst: /usr/share/doc/outrider/examples/receiver.conf
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}
  - src: ${DEB_STAGE}/copyright
    dst: /usr/share/doc/outrider/copyright
    expand: true
    file_info: {mode: 0644, mtime: 2026-01-01T00:00:00Z}

scripts:
  postinstall: node/dist/deb/postinst
  preremove: node/dist/deb/prerm
  postremove: node/dist/deb/postrm

deb:
  compression: gzip
