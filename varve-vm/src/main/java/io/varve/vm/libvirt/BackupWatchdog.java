// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.image.storage.NoSpaceException;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;

/// A separate process that protects the guest from a backup job.
///
/// libvirt's job outlives its client, and QEMU fails the guest's writes once a scratch file cannot
/// grow. The watchdog keeps space allocated ahead of each scratch file. If it cannot, or if its
/// standard input closes without [Event#DONE], it aborts the job and thaws the guest.
final class BackupWatchdog implements Closeable {
  /// What the guest can overwrite between a shortage and the end of the job.
  private static final long WINDOW = 1L << 30;

  private static final long METADATA = 2L << 20;

  enum Event {
    FREEZING,
    THAWED,
    BEGUN,
    DONE
  }

  private final Process process;
  private final BufferedReader reports;
  private final Path folder;

  /// @param job a text that only this job's XML contains
  /// @param scratch the virtual size of each scratch file
  BackupWatchdog(
      DomainAddress domain,
      Path runFolder,
      String job,
      String checkpointPrefix,
      Map<Path, Long> scratch,
      long keepFree)
      throws IOException {
    List<String> command =
        new ArrayList<>(
            List.of(
                "setsid",
                "bash",
                "-c",
                script(),
                "varve-backup-watchdog",
                domain.uri(),
                domain.domain(),
                runFolder.toString(),
                job,
                checkpointPrefix,
                Long.toString(keepFree),
                Long.toString(WINDOW)));
    scratch.forEach((file, size) -> command.add((size + size / 1024 + METADATA) + ":" + file));
    folder = scratch.keySet().iterator().next().resolveSibling("").resolveSibling("");
    process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
    reports = process.inputReader(StandardCharsets.UTF_8);
    String first = reports.readLine();
    if (!"ready".equals(first)) {
      close();
      throw first != null
          ? full()
          : new VmException(
              "the watchdog of the backup job did not start",
              "Install bash and virsh (libvirt-clients on Debian and Ubuntu).");
    }
  }

  private static String script() throws IOException {
    try (InputStream in =
        Objects.requireNonNull(BackupWatchdog.class.getResourceAsStream("backup-watchdog.bash"))) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }

  private NoSpaceException full() {
    return new NoSpaceException(
        folder
            + ": too little free space for the data that the guest overwrites while its disks are"
            + " read");
  }

  /// Fails once the watchdog has begun to abort the job, or has died.
  void check() throws IOException {
    if (reports.ready()) {
      throw full();
    }
    if (!process.isAlive()) {
      throw new VmException("the watchdog of the backup job was killed", "Try again.");
    }
  }

  void report(Event event) throws IOException {
    if (process.isAlive()) {
      process
          .getOutputStream()
          .write((event.name().toLowerCase(Locale.ROOT) + "\n").getBytes(StandardCharsets.UTF_8));
      process.getOutputStream().flush();
    }
  }

  /// Does not wait: the watchdog may have to outlast a libvirt daemon that is down.
  @Override
  public void close() throws IOException {
    try (reports) {
      process.getOutputStream().close();
    }
  }
}
