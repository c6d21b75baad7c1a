// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.export.AttachedDisk;
import io.varve.image.words.ShellWord;
import java.util.List;

/// The output of `attach`.
record AttachText(AttachedDisk result) {
  /// A suffix that states when a change of the stored definition takes effect.
  static String when(boolean restartNeeded) {
    return restartNeeded ? ", after a shutdown and start" : "";
  }

  /// Without `--vm`.
  List<String> settings() {
    return String.join(
            "\n",
            result.uri(),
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
    return "VM %s has %s from the server, as %s"
        .formatted(result.vm(), result.disk(), result.device());
  }

  /// With `--vm`.
  List<String> defined(String vm) {
    String line = has() + when(result.restartNeeded());
    return result.hotPluggable()
        ? List.of(
            line,
            "  to hot-plug it now: varve attach %s --vm %s --live"
                .formatted(ShellWord.of(result.disk()), ShellWord.of(vm)))
        : List.of(line);
  }

  /// With `--vm --live`.
  List<String> plugged() {
    String line =
        has() + (result.live() ? " (hot-plugged)" : ", from its next start: " + result.reason());
    return result.cure() == null ? List.of(line) : List.of(line, "  " + result.cure());
  }
}
