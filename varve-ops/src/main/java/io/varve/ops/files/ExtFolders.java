// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Reads the directories of an ext file system.
record ExtFolders(Debugfs debugfs) {
  /// `/inode/mode/user/group/name/size/`. A name may contain newlines.
  private static final Pattern ENTRY =
      Pattern.compile("/(\\d{1,10})/([0-7]{6})/(-?\\d{1,10})/(-?\\d{1,10})/([^/]*)/(\\d{0,18})/\n");

  /// A line of `ls -l`, with the inode and the local time. It escapes newlines in names.
  private static final Pattern DATED =
      Pattern.compile(
          "(?m)^ *(\\d{1,10}) [ \\d()-]+ (\\d{1,2}-[A-Z][a-z]{2}-\\d{4} \\d\\d:\\d\\d) ");

  private static final DateTimeFormatter DATE =
      DateTimeFormatter.ofPattern("d-MMM-yyyy HH:mm", Locale.ENGLISH);

  /// debugfs echoes each command of a script before its output.
  private static final Pattern ECHO = Pattern.compile("(?:\\A|(?<=/\n)\n)debugfs: ls -p <\\d+>\n");

  /// Resolves links within the path inside the guest, but not a link at the end.
  ///
  /// @throws ApiException if there is no such file
  GuestFile find(String path) throws IOException {
    int last = path.lastIndexOf('/') + 1;
    String name = last == path.length() ? "." : path.substring(last);
    String above = path.substring(0, last).replaceAll("/+", "/") + ".";
    String answer = debugfs.run("ls -p " + Debugfs.quoted(above));
    String words = GuestFile.readable(answer);
    if (words.startsWith(above + ": ")) {
      String why = words.substring(above.length() + 1).strip();
      throw GuestFiles.missing(path, why.contains("not found") ? "" : ": " + why);
    }
    return entries(answer).stream()
        .filter(each -> each.name().equals(name))
        .findFirst()
        .orElseThrow(() -> GuestFiles.missing(path, ""));
  }

  /// Lists several directories with one run of debugfs.
  List<List<GuestFile>> list(List<GuestFile> folders) throws IOException {
    String[] answers =
        ECHO.split(
            debugfs.run(folders.stream().map(each -> "ls -p " + Debugfs.handle(each)).toList()),
            -1);
    List<List<GuestFile>> all = new ArrayList<>();
    for (int i = 1; i < answers.length; i++) {
      all.add(entries(answers[i]).stream().filter(each -> !each.isDots()).toList());
    }
    if (all.size() != folders.size()) {
      throw damaged(GuestFile.readable(answers[0]));
    }
    return all;
  }

  /// The modification times of a directory's entries, to the minute, by inode.
  Map<Long, Instant> times(GuestFile folder) throws IOException {
    Map<Long, Instant> times = new HashMap<>();
    Matcher line = DATED.matcher(debugfs.run("ls -l " + Debugfs.handle(folder)));
    while (line.find()) {
      LocalDateTime local = LocalDateTime.parse(line.group(2), DATE);
      times.put(Long.parseLong(line.group(1)), local.atZone(ZoneId.systemDefault()).toInstant());
    }
    return times;
  }

  private static List<GuestFile> entries(String answer) throws IOException {
    List<GuestFile> entries = new ArrayList<>();
    Matcher entry = ENTRY.matcher(answer);
    while (entry.lookingAt()) {
      long inode = Long.parseLong(entry.group(1));
      // Inode 0 marks an unused entry.
      if (inode != 0) {
        int mode = Integer.parseInt(entry.group(2), 8);
        var access =
            new GuestAttributes.Access(
                mode, (int) Long.parseLong(entry.group(3)), (int) Long.parseLong(entry.group(4)));
        long size = Long.parseLong("0" + entry.group(6));
        entries.add(
            new GuestFile(inode, entry.group(5), GuestFile.Kind.of(mode), size, null, access));
      }
      entry.region(entry.end(), answer.length());
    }
    String rest = answer.substring(entry.regionStart());
    if (!rest.isBlank()) {
      throw damaged(GuestFile.readable(rest));
    }
    return entries;
  }

  static IOException damaged(String what) {
    return new IOException(
        "the file system in the snapshot is damaged (%s); run e2fsck on a clone"
            .formatted(what.strip().lines().findFirst().orElse("")));
  }
}
