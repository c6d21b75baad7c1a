// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.varve.engine.vm.VmException;
import io.varve.image.storage.FileState;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The log that libvirt keeps for a domain. It is the only record of why the domain stopped that
/// outlasts the daemon.
record DomainLog(Path file) {
  private static final int TAIL_BYTES = 256 << 10;
  private static final Pattern EVENT =
      Pattern.compile(
          "^[-0-9 :.+]+: (?:shutting down, reason=(\\w+)|starting up)|^-uuid (\\S+)",
          Pattern.MULTILINE);

  private static final Pattern START =
      Pattern.compile(
          "^[-0-9 :.+]+: starting up .*?qemu version: (\\d{1,3})\\.(\\d{1,3})\\.(\\d{1,3})",
          Pattern.MULTILINE);

  /// Varve appends this line. The domain's next run cancels it.
  private static final String RESTORED =
      "varve: the disks were restored, which supersedes the save above";

  /// True if the log shows that the domain's last run ended in a save. False if this user cannot
  /// read it.
  static boolean endsInSave(String uri, String domain, String uuid) throws VmException {
    return query(uri, domain, log -> log.endsInSave(uuid), false);
  }

  /// True if the domain's disks were restored after its last run.
  static boolean endsInRestore(String uri, String domain) throws VmException {
    return query(uri, domain, DomainLog::endsInRestore, false);
  }

  /// A restored domain has the name and the UUID of its original, and so continues its log.
  static void supersedeSave(String uri, String domain, String uuid) throws VmException {
    query(uri, domain, log -> log.supersedeSave(uuid), false);
  }

  /// libvirt's reason for the end of the domain's last run, such as `migrated`. A failed start is
  /// no run. Empty if it is unknown.
  static String lastStop(String uri, String domain, String uuid) throws VmException {
    return query(uri, domain, log -> log.lastStop(uuid), "");
  }

  /// The version of the domain's QEMU process in libvirt's notation, such as 7002022. The installed
  /// version may be newer. 0 if the log does not show it.
  static long qemuVersion(String uri, String domain) throws VmException {
    return query(uri, domain, DomainLog::qemuVersion, 0L);
  }

  private interface Query<T> {
    T of(DomainLog log) throws IOException;
  }

  private static <T> T query(String uri, String domain, Query<T> query, T unreadable)
      throws VmException {
    try {
      Path file = folder(uri).resolve(domain + ".log");
      return Files.isReadable(file) ? query.of(new DomainLog(file)) : unreadable;
    } catch (IOException e) {
      throw new VmException(
          "cannot use libvirt's log of '%s': %s".formatted(domain, e.getMessage()),
          "Run Varve as root, or as the user of that libvirt daemon.",
          e);
    }
  }

  /// The state of a domain's log, which each start changes. Some daemons truncate it first, so its
  /// length alone may be the same again.
  static Optional<FileState> state(String uri, String domain) throws IOException {
    Path folder = folder(uri);
    // A daemon creates it when it first starts a domain.
    if (!Files.isExecutable(folder) && !Files.notExists(folder)) {
      throw new VmException("cannot read libvirt's logs in " + folder, "Run Varve as root.");
    }
    Path file = folder.resolve(domain + ".log");
    return Files.exists(file) ? Optional.of(FileState.of(file)) : Optional.empty();
  }

  boolean endsInSave(String uuid) throws IOException {
    return ending(uuid, false).equals("saved");
  }

  boolean endsInRestore() throws IOException {
    String tail = tail();
    int line = tail.lastIndexOf("\n" + RESTORED + "\n");
    return line >= 0 && !EVENT.matcher(tail).find(line);
  }

  /// Returns false if there was no save to supersede.
  boolean supersedeSave(String uuid) throws IOException {
    if (!endsInSave(uuid) || endsInRestore()) {
      return false;
    }
    Files.writeString(
        file,
        "\n" + RESTORED + "\n",
        StandardOpenOption.APPEND,
        StandardOpenOption.DSYNC,
        LinkOption.NOFOLLOW_LINKS);
    return true;
  }

  private String tail() throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      in.skipNBytes(Math.max(0, Files.size(file) - TAIL_BYTES));
      return new String(in.readAllBytes(), ISO_8859_1);
    }
  }

  long qemuVersion() throws IOException {
    long version = 0;
    for (Matcher start = START.matcher(tail()); start.find(); ) {
      version =
          Long.parseLong(start.group(1)) * 1_000_000
              + Long.parseLong(start.group(2)) * 1_000
              + Long.parseLong(start.group(3));
    }
    return version;
  }

  String lastStop(String uuid) throws IOException {
    return ending(uuid, true);
  }

  /// A deleted domain of the same name may have left the log.
  private String ending(String uuid, boolean skipFailedStarts) throws IOException {
    String reason = "";
    boolean stopped = false;
    boolean own = true;
    for (Matcher event = EVENT.matcher(tail()); event.find(); ) {
      stopped = event.group(1) != null;
      if (stopped && !(skipFailedStarts && event.group(1).equals("failed"))) {
        reason = event.group(1);
      }
      own = event.group(2) == null ? own : event.group(2).equals(uuid);
    }
    return stopped && own ? reason : "";
  }

  private static Path folder(String uri) throws IOException {
    if (!uri.contains(":///session")) {
      return Path.of("/var/log/libvirt/qemu");
    }
    Map<String, String> environment = environment(uri);
    String cache = environment.getOrDefault("XDG_CACHE_HOME", environment.get("HOME") + "/.cache");
    return Path.of(cache, "libvirt", "qemu", "log");
  }

  /// A session daemon inherits it from its first client, unless it has a socket of its own.
  private static Map<String, String> environment(String uri) throws IOException {
    Path file = DaemonProcess.folder(uri).resolve("environ");
    String all = Files.isReadable(file) ? Files.readString(file, ISO_8859_1) : "";
    Map<String, String> environment = new HashMap<>();
    for (String variable : all.split("\0", -1)) {
      String[] parts = variable.split("=", 2);
      environment.put(parts[0], parts[parts.length - 1]);
    }
    return environment;
  }
}
