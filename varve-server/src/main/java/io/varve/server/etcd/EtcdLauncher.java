// SPDX-License-Identifier: Apache-2.0
package io.varve.server.etcd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Starts and stops this host's etcd, which outlives the server so that a restart costs no vote.
public sealed interface EtcdLauncher {
  /// Starts etcd unless it is running. Does not wait until it answers.
  ///
  /// @param settings environment variables; they are also in the directory's `etcd.env`
  void start(Map<String, String> settings) throws IOException;

  boolean isRunning() throws IOException;

  /// Waits until etcd has exited.
  void stop() throws IOException;

  /// Where an administrator finds etcd's log.
  String log();

  /// The unit if this process is the packaged service, and otherwise a detached process.
  static EtcdLauncher of(Path directory) throws IOException {
    boolean service =
        directory.equals(Unit.DIRECTORY)
            && Files.readString(Path.of("/proc/self/cgroup")).contains("/varve-serve.service\n");
    return service ? new Unit() : new Detached(directory);
  }

  /// The etcd program on the `PATH`, or null.
  static @Nullable Path program() {
    return Stream.of(Objects.requireNonNullElse(System.getenv("PATH"), "/usr/bin").split(":", -1))
        .map(each -> Path.of(each, "etcd"))
        .filter(each -> each.isAbsolute() && Files.isRegularFile(each) && Files.isExecutable(each))
        .findFirst()
        .orElse(null);
  }

  /// `varve-etcd.service`. systemd would kill a child of the server together with it.
  final class Unit implements EtcdLauncher {
    private static final Path DIRECTORY = Path.of("/var/lib/varve/cluster/etcd");

    @Override
    public void start(Map<String, String> settings) throws IOException {
      require("start");
    }

    @Override
    public boolean isRunning() throws IOException {
      return systemctl("is-active") == null;
    }

    @Override
    public void stop() throws IOException {
      require("stop");
    }

    @Override
    public String log() {
      return "journalctl -u varve-etcd";
    }

    private static void require(String verb) throws IOException {
      String failure = systemctl(verb);
      if (failure != null) {
        throw new IOException("systemctl " + verb + " varve-etcd failed: " + failure);
      }
    }

    /// Returns null on success, and otherwise the output.
    private static @Nullable String systemctl(String verb) throws IOException {
      ProcessBuilder command = new ProcessBuilder("systemctl", verb, "varve-etcd.service");
      // systemctl would report its exit status as the server's.
      command.environment().remove("NOTIFY_SOCKET");
      Process process = command.redirectErrorStream(true).start();
      try (InputStream output = process.getInputStream()) {
        String text = new String(output.readAllBytes(), UTF_8).strip();
        return process.onExit().join().exitValue() == 0 ? null : text;
      }
    }
  }

  /// A process in a session of its own. Its argument names the data directory, by which the next
  /// server recognizes it. So there is no process ID file that a crash could leave wrong.
  final class Detached implements EtcdLauncher {
    private static final long MAX_LOG_BYTES = 16 << 20;
    private static final Duration GRACE = Duration.ofSeconds(2);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private final Path log;
    private final String argument;
    private @Nullable ProcessHandle known;

    private Detached(Path directory) {
      this.log = directory.resolve(LocalEtcd.LOG);
      this.argument = "--data-dir=" + directory.resolve(LocalEtcd.DATA);
    }

    @Override
    public synchronized void start(Map<String, String> settings) throws IOException {
      Path program = program();
      if (program == null) {
        throw new IOException("etcd is not installed");
      }
      if (find() == null) {
        ProcessBuilder command = new ProcessBuilder("setsid", program.toString(), argument);
        // Proxy variables would divert the traffic between members.
        command.environment().clear();
        command.environment().putAll(settings);
        known =
            command
                .directory(new File("/"))
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                .start()
                .toHandle();
      }
    }

    /// Also bounds the log, to which etcd writes every few seconds while a member is down.
    @Override
    public synchronized boolean isRunning() throws IOException {
      if (log.toFile().length() > MAX_LOG_BYTES) {
        Files.write(log, new byte[0]);
      }
      return find() != null;
    }

    @Override
    public synchronized void stop() throws IOException {
      long start = System.nanoTime();
      for (ProcessHandle process; (process = find()) != null; ) {
        long waited = System.nanoTime() - start;
        if (waited > STOP_TIMEOUT.toNanos()) {
          throw new IOException("etcd (process " + process.pid() + ") does not exit");
        }
        if (waited > GRACE.toNanos()) {
          process.destroyForcibly();
        } else {
          process.destroy();
        }
        LockSupport.parkNanos(Duration.ofMillis(50).toNanos());
      }
    }

    @Override
    public String log() {
      return log.toString();
    }

    private @Nullable ProcessHandle find() {
      boolean child =
          known != null
              && known.isAlive()
              && known.parent().equals(Optional.of(ProcessHandle.current()));
      // The arguments of a child are not visible while it is being executed.
      if (!child && (known == null || !isEtcd(known))) {
        known = ProcessHandle.allProcesses().filter(this::isEtcd).findFirst().orElse(null);
      }
      return known;
    }

    private boolean isEtcd(ProcessHandle process) {
      ProcessHandle.Info info = process.info();
      return info.arguments().map(List::of).equals(Optional.of(List.of(argument)))
          && info.user().equals(ProcessHandle.current().info().user());
    }
  }
}
