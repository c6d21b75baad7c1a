// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.io.Tool;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// Runs debugfs on an ext file system.
record Debugfs(Tool program, Path volume) {
  /// Names a file by its inode.
  static String handle(GuestFile file) {
    return "<" + file.inode() + ">";
  }

  /// One word of a command of debugfs.
  static String quoted(String word) {
    return '"' + word.replace("\"", "\"\"") + '"';
  }

  /// Gives debugfs a command. Its errors are part of the answer: it ends with 0 all the same.
  String tell(String command) throws IOException {
    return run("-R", command);
  }

  /// Gives debugfs several commands, as a script.
  String tell(List<String> commands) throws IOException {
    Path script = Files.createTempFile("varve-files", null);
    try {
      return run("-f", Files.write(script, commands).toString());
    } finally {
      Files.delete(script);
    }
  }

  private String run(String option, String value) throws IOException {
    String text = program.bytewise().must(option, value, volume);
    // The first line is the name of the program.
    return text.substring(text.indexOf('\n') + 1);
  }
}
