// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.export;

import io.varve.engine.serve.ExportControl;
import io.varve.engine.vm.GivenDisk;
import java.util.List;

/// How a VM is configured for an export. It then waits up to an hour for a server restart.

record ClientSettings(ExportControl.Export export) {
  private static final int WAIT_SECONDS = 3600;

  String uri() {
    return "nbd+unix:///%s?socket=%s".formatted(export.disk(), export.socket());
  }

  /// Options of QEMU. A comma in a value is written twice.
  List<String> qemu() {
    String node = GivenDisk.nodeOf(export.disk());
    return List.of(
        "-blockdev 'driver=nbd,node-name=%s,server.type=unix,server.path=%s,export=%s,%s'"
            .formatted(
                node,
                export.socket().toString().replace(",", ",,"),
                export.disk().replace(",", ",,"),
                "reconnect-delay="
                    + WAIT_SECONDS
                    + (export.writable() ? ",discard=unmap" : ",read-only=on")),
        "-device virtio-blk-pci,drive=" + node);
  }

  /// The disk of a domain.
  String libvirt() {
    return """
    <disk type='network' device='disk'>
      <driver name='qemu' type='raw' cache='none' discard='unmap' error_policy='stop'/>
      <source protocol='nbd' name='%s'>
        <host transport='unix' socket='%s'/>
        <reconnect delay='%d'/>
      </source>%s
      <target dev='vda' bus='virtio'/>
    </disk>
    """
        .formatted(
            escaped(export.disk()),
            escaped(export.socket().toString()),
            WAIT_SECONDS,
            export.writable() ? "" : "\n  <readonly/>")
        .strip();
  }

  static String escaped(String text) {
    return text.replace("&", "&amp;").replace("<", "&lt;").replace("'", "&apos;");
  }
}
