// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// Runs debugfs on an ext file system.
record Debugfs(Tool program, Path volume) {
  /// Names a file by its inode.
  static String handle(GuestFile file) {
    return "<" + file.inode() + ">";
  }

  /// Quotes one argument of a debugfs command.
  static String quoted(String word) {
    return '"' + word.replace("\"", "\"\"") + '"';
  }

  /// Runs one command. Error messages are part of the output; debugfs still exits with 0.
  String run(String command) throws IOException {
    return execute("-R", command);
  }

  /// Runs several commands as a script. They have one character for each byte.
  String run(List<String> commands) throws IOException {
    Path script = Files.createTempFile("varve-files", null);
    try {
      return execute("-f", Files.write(script, commands, StandardCharsets.ISO_8859_1).toString());
    } finally {
      Files.delete(script);
    }
  }

  private String execute(String option, String value) throws IOException {
    String text = program.bytewise().must(option, value, volume);
    // The first line is the version banner.
    return text.substring(text.indexOf('\n') + 1);
  }
}
