// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.ScratchLimitException;
import io.varve.engine.vm.VmException;
import io.varve.ffi.FileStat;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.NoSpaceException;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// A separate process that protects the guest from a backup job.
///
/// libvirt's job outlives its client, and QEMU fails the guest's writes once a scratch file cannot
/// grow. The watchdog keeps space allocated ahead of each scratch file, within the budget of its
/// [ScratchPlace]. If it cannot, if the host shuts down, or if its standard input closes without
/// [Event#DONE], it aborts the job and thaws the guest.
final class BackupWatchdog implements Closeable {
  /// The watchdog links to each scratch file from the domain's directory. The name continues with
  /// the device number of the file system.
  private static final String LINK = "varve-scratch-";

  private static final long METADATA = 2L << 20;

  enum Event {
    FREEZING,
    THAWED,
    BEGUN,
    DONE
  }

  private final Process process;
  private final BufferedReader reports;
  private final ScratchPlace place;
  private final Path folder;

  /// Why it has ended the job; null until it does.
  private @Nullable String reason;

  /// @param size the virtual size; 0 if nothing can be written to it
  record File(Path path, long size, long window) {}

  /// @param job a text that only this job's XML contains
  /// @param scratch all in one directory
  BackupWatchdog(
      DomainAddress domain, Path runFolder, String job, List<File> scratch, ScratchPlace place)
      throws IOException {
    this.place = place;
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
                Long.toString(place.keepFree()),
                place.hazard() == null ? "shared" : ""));
    for (File file : scratch) {
      long largest = file.size + file.size / 1024 + METADATA;
      command.add(largest + ":" + (file.window + METADATA) + ":" + file.path);
    }
    folder = scratch.getFirst().path.resolveSibling("");
    process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
    reports = process.inputReader(StandardCharsets.UTF_8);
    String first = reports.readLine();
    if (!"ready".equals(first)) {
      close();
      throw first != null
          ? ended(first)
          : new VmException(
              "the watchdog of the backup job did not start",
              "Install bash and virsh (libvirt-clients on Debian and Ubuntu).");
    }
  }

  static String script() throws IOException {
    try (InputStream in =
        Objects.requireNonNull(BackupWatchdog.class.getResourceAsStream("backup-watchdog.bash"))) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }

  /// The space that the scratch files of all jobs of a daemon take on a directory's file system.
  static long allocatedBytes(Path runFolder, Path folder) throws IOException {
    String links = LINK + Files.getAttribute(folder, "unix:dev") + "-*";
    long bytes = 0;
    try (DirectoryStream<Path> domains =
        Files.newDirectoryStream(runFolder.resolveSibling(""), "domain-*")) {
      for (Path domain : domains) {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(domain, links)) {
          for (Path file : files) {
            bytes += Files.exists(file) ? FileStat.of(file).blocks() * 512 : 0;
          }
        } catch (NoSuchFileException | SystemCallException _) {
          // That domain or its job has just ended.
        }
      }
    }
    return bytes;
  }

  /// The caller explains a shortage in its pool.
  private IOException ended(String why) {
    if (why.equals("shutdown")) {
      return new VmException("the host is shutting down", "The next upkeep repeats the read.");
    }
    String text =
        "too little free space for the data that the guest overwrites while its disks are read";
    return place.folder() == null
        ? new NoSpaceException(folder.resolveSibling("") + ": " + text)
        : new ScratchLimitException(
            "the file system of %s has %s".formatted(folder, text),
            "Free some space there, or take the snapshot while the guest writes less.");
  }

  /// Fails once the watchdog has begun to abort the job, or has died.
  synchronized void check() throws IOException {
    if (reason == null && reports.ready()) {
      reason = reports.readLine();
    }
    if (reason != null) {
      throw ended(reason);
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
