// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.serve.DiskHost;
import io.varve.image.words.ShellWord;
import io.varve.server.client.RunningServer;
import java.util.List;

/// The output of `attach`. The printed configurations make a VM wait up to an hour for a server
/// restart.
record AttachText(RunningServer.Export export) {
  private static final int WAIT_SECONDS = 3600;

  /// A suffix that says when a change of the stored definition takes effect.
  static String when(RunningServer.Defined defined) {
    return defined.running() ? ", after a shutdown and start" : "";
  }

  /// The result of `--vm`.
  static List<String> defined(String vm, String disk, RunningServer.Defined defined) {
    String line =
        "VM %s has %s from the server, as %s%s"
            .formatted(vm, disk, defined.device(), when(defined));
    return defined.free()
        ? List.of(
            line,
            "  to hot-plug it now: varve attach %s --vm %s --live"
                .formatted(ShellWord.of(disk), ShellWord.of(vm)))
        : List.of(line);
  }

  /// The result of `--vm --live`.
  static List<String> given(String vm, String disk, DiskHost.Given given) {
    if (given.now()) {
      String line =
          "VM %s has %s from the server, as %s (hot-plugged)".formatted(vm, disk, given.device());
      return given.cure() == null ? List.of(line) : List.of(line, "  " + given.cure());
    }
    return List.of(
        "VM %s has %s from the server, as %s, from its next start: %s"
            .formatted(vm, disk, given.device(), given.why()),
        "  " + given.cure());
  }

  /// Options of QEMU. A comma in a value is written twice.
  List<String> qemu() {
    String node = export.node();
    return List.of(
        "-blockdev 'driver=nbd,node-name=%s,server.type=unix,server.path=%s,export=%s,%s'"
            .formatted(
                node,
                export.socket().replace(",", ",,"),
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
            escaped(export.socket()),
            WAIT_SECONDS,
            export.writable() ? "" : "\n  <readonly/>")
        .strip();
  }

  private static String escaped(String text) {
    return text.replace("&", "&amp;").replace("<", "&lt;").replace("'", "&apos;");
  }
}
