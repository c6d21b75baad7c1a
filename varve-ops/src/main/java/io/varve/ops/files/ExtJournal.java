// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Optional;

/// Replays the journal of ext3 and ext4.
final class ExtJournal {
  private static final int FEATURE_INCOMPAT = 1024 + 0x60;
  private static final int NEEDS_RECOVERY = 0x4;

  private ExtJournal() {}

  static boolean needsReplay(DiskReader disk, long start) throws IOException {
    return (disk.read(start + FEATURE_INCOMPAT, 4).getInt() & NEEDS_RECOVERY) != 0;
  }

  /// Returns the reason if the replay failed. The volume may then be partly modified.
  static Optional<String> replay(Tool e2fsck, Path volume) throws IOException {
    // Without -j, e2fsck would open the host device that a guest names as its external journal.
    Tool.Result result = e2fsck.run("-p", "-j", "/dev/null", "-E", "journal_only", volume);
    String text = result.text().replace(volume + ": ", "");
    String lower = text.toLowerCase(Locale.ROOT);
    if (result.ok() && !lower.contains("corrupt") && !lower.contains("checksum")) {
      return Optional.empty();
    }
    return Optional.of(
        "it is damaged or on another device; e2fsck reports: "
            + text.lines()
                .filter(line -> !line.isBlank() && !line.equals("recovering journal"))
                .findFirst()
                .orElse("exit status " + result.exit()));
  }
}
