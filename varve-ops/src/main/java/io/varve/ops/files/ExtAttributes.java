// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Reads the [GuestAttributes] of files on ext, with two runs of debugfs.
record ExtAttributes(Debugfs debugfs) {
  /// debugfs echoes each command of a script before its output.
  private static final Pattern ECHO = Pattern.compile("(?md)^debugfs: ea_.*\n");

  /// A line of `ea_list`. It shows only short values.
  private static final Pattern LISTED = Pattern.compile("(?md)^  (.+?) +\\(\\d+\\)(?: = .*)?$");

  private static final Pattern VALUE = Pattern.compile("\\(\\d+\\)(?: = ([0-9a-f ]+))?\\s*\\z");
  private static final Pattern ESCAPE = Pattern.compile("\\\\(?:([0-7]{3})|([\\\\'\"]))");

  /// @param files by raw path below `top`
  /// @param failures gets a message for each file that the result lacks
  NavigableMap<String, GuestAttributes> read(
      Map<String, GuestFile> files, String top, List<String> failures) throws IOException {
    List<String> commands = new ArrayList<>();
    for (GuestFile file : files.values()) {
      commands.add("ea_list " + Debugfs.handle(file));
      // ea_list prints nothing after an error, but ea_get reports it.
      commands.add(get(file, PosixAcl.ACCESS));
    }
    Iterator<String> answers = run(commands);
    Map<String, List<String>> names = new HashMap<>();
    commands.clear();
    for (var file : files.entrySet()) {
      List<String> listed = names(answers.next());
      String probe = answers.next();
      // It is blank if the file system lacks the feature ext_attr.
      if (VALUE.matcher(probe).find() || probe.contains("key not found") || probe.isBlank()) {
        names.put(file.getKey(), listed);
        listed.forEach(name -> commands.add(get(file.getValue(), name)));
      } else {
        failures.add(GuestFiles.noAttributes(top, file.getKey(), probe));
      }
    }
    answers = run(commands);
    UUID copy = UUID.randomUUID();
    NavigableMap<String, GuestAttributes> all = new TreeMap<>();
    for (var file : files.entrySet()) {
      List<String> listed = names.get(file.getKey());
      if (listed == null) {
        continue;
      }
      SortedMap<String, byte[]> extended = new TreeMap<>();
      for (String name : listed) {
        String answer = answers.next();
        Matcher value = VALUE.matcher(answer);
        if (value.find()) {
          extended.put(name, hex(Objects.requireNonNullElse(value.group(1), "")));
        } else {
          failures.add(GuestFiles.noAttributes(top, file.getKey(), name + ": " + answer));
        }
      }
      if (extended.size() == listed.size()) {
        all.put(
            file.getKey(),
            new GuestAttributes(
                new GuestAttributes.Inode(copy, 0, file.getValue().inode()),
                Objects.requireNonNull(file.getValue().access()),
                extended));
      }
    }
    return all;
  }

  /// A control character would end the command, and the guest's text would be the next one. Such a
  /// name is asked for in a form that fails.
  private static String get(GuestFile file, String name) {
    return "ea_get -x %s %s"
        .formatted(
            Debugfs.handle(file), Debugfs.quoted(name.matches("[^\\x00-\\x1f]+") ? name : "?"));
  }

  private Iterator<String> run(List<String> commands) throws IOException {
    List<String> answers = List.of(ECHO.split(debugfs.run(commands), -1));
    if (answers.size() != commands.size() + 1) {
      throw ExtFolders.damaged(GuestFile.readable(answers.getFirst()));
    }
    return answers.listIterator(1);
  }

  /// debugfs prints a name with the escapes of C, or in hexadecimal if few bytes are printable.
  private static List<String> names(String answer) {
    return LISTED
        .matcher(answer)
        .results()
        .map(line -> line.group(1))
        .map(name ->
            !name.matches("[0-9a-f]{2}( [0-9a-f]{2})*+")
                ? unescape(name)
                : new String(hex(name), StandardCharsets.ISO_8859_1))
        .filter(GuestAttributes::isPortable)
        .distinct()
        .toList();
  }

  private static String unescape(String name) {
    return ESCAPE
        .matcher(name)
        .replaceAll(escape ->
            Matcher.quoteReplacement(
                escape.group(1) == null
                    ? escape.group(2)
                    : Character.toString(Integer.parseInt(escape.group(1), 8) & 0xff)));
  }

  private static byte[] hex(String bytes) {
    return HexFormat.of().parseHex(bytes.replace(" ", ""));
  }
}
