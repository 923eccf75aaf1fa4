# The .deb and .rpm packages. .ci/package gathers their files, and sets the variables.
name: hearsay
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The hearsay authors <hearsay-gossip@users.noreply.github.com>
description: |-
  agent for clusters without a server
  It provides membership, failure detection, service discovery, a key-value
  store, locks and calls.
homepage: https://github.com/hearsay-gossip/hearsay
license: Apache-2.0
umask: 0o022
rpm:
  buildhost: localhost
overrides: # for useradd and runuser
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd, util-linux]}
contents:
  - {src: hearsay, dst: /usr/bin/hearsay}
  - {src: hearsay.service, dst: /usr/lib/systemd/system/hearsay.service}
  - {dst: /etc/hearsay, type: dir}
  - {src: config/node.yaml, dst: /etc/hearsay/node.yaml, type: config|noreplace}
  - {src: config, dst: /usr/share/hearsay, type: tree}
  - {src: man/*, dst: /usr/share/man/man1}
  - {src: completion, dst: /usr/share/bash-completion/completions/hearsay}
  - {src: copyright, dst: /usr/share/doc/hearsay/copyright}
scripts:
  postinstall: package/after-install
  preremove: package/before-remove
  postremove: package/after-remove
