// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.backup.restic.Json;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.S3Settings;
import io.varve.engine.DamagedException;
import io.varve.engine.StoreException;
import io.varve.engine.file.HangGuard;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Runs the `restic` program on a repository. The home records the process, because one that is
/// killed leaves an exclusive lock that would block every backup.
record ResticProcess(
    Repositories home, Repositories.Entry entry, Repository.Environment environment) {
  private static final int KILL_SECONDS = 30;
  private static final int OLDEST_MINOR = 14;
  private static final Pattern VERSION = Pattern.compile("restic (\\d{1,4})\\.(\\d{1,4})[\\w.-]*");
  private static final String RECORD = "restic-process";
  private static final String OUTPUT = "restic-output";
  private static final String CERTIFICATES = "restic-cacert";

  /// Other variables could make restic use another repository, password or account.
  private static final String INHERITED = "(?i)(https?|no)_proxy|TMPDIR|SSL_CERT_(FILE|DIR)";

  /// `starttime` of proc_pid_stat(5), counted from the field after the program's name.
  private static final int START_FIELD = 19;

  /// Identifies a process without the wall clock, which may be set while it runs.
  ///
  /// @param namespace in which `pid` is valid
  /// @param ticks its start since the boot; empty if it does not exist
  private record Started(String boot, String namespace, long pid, String ticks) {
    static Started of(long pid) throws IOException {
      return new Started(
          Files.readString(Path.of("/proc/sys/kernel/random/boot_id")).strip(),
          Files.readSymbolicLink(Path.of("/proc/self/ns/pid")).toString(),
          pid,
          startTicks(Path.of("/proc", Long.toString(pid), "stat")));
    }

    private static String startTicks(Path file) throws IOException {
      try {
        String stat = Files.readString(file, ISO_8859_1);
        return stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1)[START_FIELD];
      } catch (IOException e) {
        if (Files.exists(file)) {
          throw e;
        }
        return "";
      }
    }

    /// False if this process cannot tell.
    boolean hasEnded() throws IOException {
      Started now = of(pid);
      return !boot.equals(now.boot)
          || (namespace.equals(now.namespace) && (now.ticks.isEmpty() || !ticks.equals(now.ticks)));
    }
  }

  /// Null if it is not installed.
  static @Nullable Path program(Map<String, String> variables) {
    return Stream.of(variables.getOrDefault("PATH", "/usr/local/bin:/usr/bin:/bin").split(":"))
        .filter(folder -> folder.startsWith("/"))
        .map(folder -> Path.of(folder, "restic"))
        .filter(file -> Files.isRegularFile(file) && Files.isExecutable(file))
        .findFirst()
        .orElse(null);
  }

  /// Why the program cannot open Varve's repositories, which have format version 2; null if it can.
  static @Nullable String incompatibility(Path program) throws IOException {
    ProcessBuilder command =
        new ProcessBuilder(program.toString(), "version").redirectErrorStream(true);
    Process process = command.start();
    try {
      process.getOutputStream().close();
      if (!process.waitFor(KILL_SECONDS, TimeUnit.SECONDS)) {
        return program + " does not answer";
      }
      Matcher version = VERSION.matcher(new String(process.getInputStream().readAllBytes(), UTF_8));
      if (!version.find()) {
        return program + " does not report its version";
      }
      return Integer.parseInt(version.group(1)) == 0
              && Integer.parseInt(version.group(2)) < OLDEST_MINOR
          ? "%s is %s, which cannot open this repository".formatted(program, version.group())
          : null;
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new CancellationException("restic was interrupted");
    } finally {
      process.destroyForcibly();
    }
  }

  private RecordFolder folder() {
    return new RecordFolder(home.cache(entry), "");
  }

  /// Call [#recover] afterwards, whatever the result.
  ///
  /// @return restic's error; null if it succeeded
  @Nullable String run(Path program, ResticRepository files, List<String> arguments)
      throws IOException {
    ProcessBuilder command = command(program, arguments);
    Process process =
        files.store() instanceof DirectoryStore directory
            ? directory.call(() -> start(command))
            : command.start();
    try {
      process.getOutputStream().close();
      Started started = Started.of(process.pid());
      folder()
          .write(
              RECORD,
              Json.object()
                  .put("boot", started.boot)
                  .put("namespace", started.namespace)
                  .put("pid", started.pid)
                  .put("ticks", started.ticks)
                  .toString());
      while (!process.waitFor(1, TimeUnit.SECONDS)) {
        environment.progress().progress("prune", 0, 0);
        if (files.store() instanceof DirectoryStore directory) {
          directory.requireResponding();
        }
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new CancellationException("the prune was interrupted");
    } finally {
      // A prune may be interrupted at any time. One that is blocked ends when it wakes.
      process
          .destroyForcibly()
          .onExit()
          .completeOnTimeout(process, KILL_SECONDS, TimeUnit.SECONDS)
          .join();
    }
    return process.exitValue() == 0 ? null : error(process.exitValue());
  }

  /// Entering the directory may block.
  private static Process start(ProcessBuilder command) throws IOException {
    Process process = command.start();
    try {
      HangGuard.requireAwaited();
    } catch (StoreException e) {
      process.destroyForcibly();
      throw e;
    }
    return process;
  }

  private String error(int exitCode) throws IOException {
    List<String> lines =
        new String(Files.readAllBytes(folder().file(OUTPUT)), UTF_8).strip().lines().toList();
    return lines.stream()
        .filter(line -> line.startsWith("Fatal:"))
        .findFirst()
        .or(() -> lines.stream().filter(line -> !line.startsWith("warning:")).findFirst())
        .orElse("exit code " + exitCode)
        .replaceAll("\\p{Cntrl}", " ");
  }

  private ProcessBuilder command(Path program, List<String> arguments) throws IOException {
    RepositorySettings settings = entry.settings();
    List<String> words = new ArrayList<>(List.of(program.toString(), "--no-cache", "--quiet"));
    ProcessBuilder builder = new ProcessBuilder(words);
    Map<String, String> variables = builder.environment();
    variables.clear();
    variables.putAll(environment.variables());
    variables.keySet().removeIf(name -> !name.matches(INHERITED));
    variables.put("RESTIC_PASSWORD", Objects.requireNonNull(settings.prunePassword()));
    S3Settings s3 = settings.s3();
    if (s3 == null) {
      // With an absolute path, restic would write under the mount point of a removed drive.
      builder.directory(Path.of(settings.location()).toFile());
      words.addAll(List.of("--repo", "."));
    } else {
      words.addAll(List.of("--repo", settings.location(), "-o", "s3.region=" + s3.region()));
      words.addAll(List.of("-o", "s3.bucket-lookup=" + (s3.virtualHosted() ? "dns" : "path")));
      variables.put("AWS_ACCESS_KEY_ID", s3.credentials().keyId());
      variables.put("AWS_SECRET_ACCESS_KEY", s3.credentials().secret());
      variables.put("AWS_SESSION_TOKEN", Objects.toString(s3.credentials().token(), ""));
      if (s3.certificates() != null) {
        folder().write(CERTIFICATES, s3.certificates());
        words.addAll(List.of("--cacert", folder().file(CERTIFICATES).toString()));
      }
    }
    if (settings.rate() != 0) {
      words.addAll(List.of("--limit-upload", Long.toString(settings.rate() >> 10)));
    }
    words.addAll(arguments);
    // A file lets restic finish if Varve is killed.
    folder().write(OUTPUT, "");
    return builder.redirectErrorStream(true).redirectOutput(folder().file(OUTPUT).toFile());
  }

  /// Cleans up after an interrupted prune. A restore needs no lock, so a failure is a warning.
  void recover(ResticRepository files) throws IOException {
    try {
      if (entry.settings().asOf() == null) {
        removeAbandonedLock(files);
      }
    } catch (StoreException | DamagedException e) {
      environment.warnings().accept("the lock of an interrupted prune stays: " + e.reason());
    }
  }

  /// Removes the lock of the recorded process if that has ended, and no other.
  private void removeAbandonedLock(ResticRepository files) throws IOException {
    Started started =
        Inventory.read(
            folder(),
            RECORD,
            json ->
                new Started(
                    Json.text(json, "boot"),
                    Json.text(json, "namespace"),
                    Json.number(json, "pid", Long.MAX_VALUE),
                    Json.text(json, "ticks")));
    if (started != null && started.hasEnded()) {
      SharedLock.removeExclusive(files, environment.host(), started.pid);
      folder().delete(RECORD);
    }
  }
}
