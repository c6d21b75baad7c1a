// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.export.AttachedDisk;
import io.varve.engine.serve.VhostSockets;
import io.varve.image.words.ShellWord;
import java.util.List;
import java.util.stream.Stream;

/// The output of `attach`.
record AttachText(AttachedDisk result) {
  private static final String SHARED_MEMORY =
      """

      The VM's memory must be shared. QEMU, with the SIZE of -m:
        -object memory-backend-memfd,id=ram,size=SIZE,share=on \\
        -machine memory-backend=ram

      libvirt, in <domain>:
        <memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking>

      Before QEMU 9.2, write reconnect=1 instead of reconnect-ms=200.
      """;

  /// A suffix that states when a change of the stored definition takes effect.
  static String when(boolean restartNeeded) {
    return restartNeeded ? ", after a shutdown and start" : "";
  }

  /// Without `--vm`.
  List<String> settings() {
    return isVhost()
        ? Stream.concat(settings(result.socket()).stream(), SHARED_MEMORY.lines()).toList()
        : settings(result.uri());
  }

  private List<String> settings(String address) {
    return String.join(
            "\n",
            address,
            "",
            "QEMU:",
            "  " + String.join(" \\\n  ", result.qemu()),
            "",
            "libvirt, in <devices>:",
            result.libvirt().indent(2))
        .lines()
        .toList();
  }

  private String has() {
    return "VM %s has %s from the server%s, as %s"
        .formatted(
            result.vm(), result.disk(), isVhost() ? " over vhost-user-blk" : "", result.device());
  }

  private boolean isVhost() {
    return result.protocol().equals(VhostSockets.PROTOCOL);
  }

  /// With `--vm`.
  List<String> defined(String vm) {
    String line = has() + when(result.restartNeeded());
    return result.hotPluggable()
        ? List.of(
            line,
            "  to hot-plug it now: varve attach %s --vm %s%s --live"
                .formatted(
                    ShellWord.of(result.disk()), ShellWord.of(vm), isVhost() ? " --vhost" : ""))
        : List.of(line);
  }

  /// With `--vm --live`.
  List<String> plugged() {
    String line =
        has() + (result.live() ? " (hot-plugged)" : ", from its next start: " + result.reason());
    return result.cure() == null ? List.of(line) : List.of(line, "  " + result.cure());
  }
}
