// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.cli.selftest.Checks.Check;
import io.varve.cli.selftest.Report.Outcome;
import io.varve.cli.text.Elapsed;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.image.words.ShellWord;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Runs the [Checks] in a [Workspace], each with a deadline, and removes it however the run ends.
///
/// | The run ends by | It is removed by |
/// |---|---|
/// | a result, SIGINT, SIGTERM or SIGHUP | this class, before the process exits |
/// | SIGKILL | the [Watchdog] |
/// | a crash of the host | the next run, or [#cleanUp] |
///
/// Text that may contain private names goes to standard error, and never into the [Report].
public final class SelfTest {
  /// Runs one command line, and returns its exit code.
  public interface Commands {
    int run(Terminal terminal, String... arguments);
  }

  private static final Path IMAGES = Path.of("/var/lib/libvirt/images");
  private static final Pattern POOL_TARGET =
      Pattern.compile(
          "<pool type='(?:dir|fs|netfs)'>.*<target>\\s*<path>([^<&]+)<", Pattern.DOTALL);

  /// libvirt may take this long to probe QEMU, or to kill one that hangs.
  private static final Duration VIRSH_TIMEOUT = Duration.ofSeconds(60);

  /// How long an interrupted check may take to stop.
  private static final Duration GRACE = Duration.ofSeconds(10);

  private final Commands commands;
  private final Terminal terminal;
  private final Virsh virsh;
  private final Path parent;
  private final Set<String> warnings = ConcurrentHashMap.newKeySet();
  private final CompletableFuture<String> signal = new CompletableFuture<>();

  /// @param directory where the workspace is created; null for the directory of libvirt's images
  public SelfTest(Commands commands, Terminal terminal, String uri, @Nullable Path directory)
      throws IOException {
    if (!uri.matches("qemu(\\+unix)?:///[^#]*")) {
      throw new UsageException(
          "'" + uri + "' is not the URI of a local libvirt QEMU driver",
          "run the test on the host itself, with --libvirt qemu:///system");
    }
    this.commands = commands;
    this.terminal = terminal;
    this.virsh =
        new Virsh(tool("virsh", "libvirt-clients (libvirt-client on Fedora)"), uri, VIRSH_TIMEOUT);
    this.parent = usable(directory != null ? directory : imageDirectory());
  }

  private Tool tool(String name, String source) {
    return Tool.find(name, terminal.variable("PATH"))
        .orElseThrow(() ->
            new UsageException(
                "the test needs " + name + ", which is not installed", "install " + source));
  }

  private Path imageDirectory() throws IOException {
    Matcher target = POOL_TARGET.matcher(virsh.run("pool-dumpxml", "default").text());
    return target.find() ? Path.of(target.group(1)) : IMAGES;
  }

  private static Path usable(Path directory) throws IOException {
    String fix = "give a directory on the file system of your images with --dir";
    if (!Files.isDirectory(directory)) {
      throw new UsageException(directory + " is not a directory", fix);
    }
    Path real = directory.toRealPath();
    if (!Files.isWritable(real)) {
      throw new UsageException(directory + " is not writable", "run the test as root, or " + fix);
    }
    for (Path each = real; each != null; each = each.getParent()) {
      if (Files.exists(each.resolve("varve-pool.json"))) {
        throw new UsageException(
            directory + " is in a Varve pool, which the test must not change",
            "give a directory beside that pool with --dir");
      }
    }
    return real;
  }

  /// Removes what interrupted runs have left in the directory, and returns their number.
  public int cleanUp() throws IOException {
    try {
      return Workspace.removeInterrupted(parent, virsh, terminal.environment());
    } catch (CheckFailure e) {
      throw refusal("cannot remove an interrupted test", e);
    }
  }

  /// @param wanted null for KVM if libvirt offers it
  /// @param timeout of each check
  /// @param launcher the program that the watchdog runs; null for no watchdog
  public void run(
      Report report, @Nullable Accelerator wanted, Duration timeout, @Nullable Path launcher)
      throws IOException {
    Accelerator accelerator = inspectHost(report, wanted);
    if (cleanUp() > 0) {
      note("removed the files and domains of an interrupted test");
    }
    Watchdog watchdog =
        launcher == null ? null : Watchdog.start(tool("setsid", "util-linux"), launcher, parent);
    CompletableFuture<Boolean> finished = new CompletableFuture<>();
    Thread hook =
        new Thread(() -> {
          signal.complete("");
          finished.join();
        });
    Runtime.getRuntime().addShutdownHook(hook);
    try (Workspace workspace = Workspace.create(parent, virsh, terminal.environment())) {
      note("testing in " + workspace.resolve(""));
      try {
        runChecks(report, workspace, accelerator, timeout);
      } finally {
        if (remove(report, workspace) && watchdog != null) {
          watchdog.dismiss();
        }
      }
    } finally {
      finished.complete(true);
    }
  }

  private Accelerator inspectHost(Report report, @Nullable Accelerator wanted) throws IOException {
    try {
      Capabilities capabilities = Capabilities.parse(virsh.must("capabilities"));
      if (capabilities.isPrivileged() && Workspace.uid() != 0) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the system's libvirt changes the owner of disk files, so the test needs root",
            "Run it as root.");
      }
      Accelerator accelerator = capabilities.choose(wanted);
      if (wanted == null && accelerator != Accelerator.KVM) {
        note("libvirt offers no KVM for x86 guests here, so the guest is emulated");
      }
      HostFacts.add(report, virsh, capabilities, accelerator, parent);
      return accelerator;
    } catch (CheckFailure e) {
      throw refusal("cannot reach libvirt", e);
    }
  }

  private static RefusedException refusal(String what, CheckFailure e) {
    String reason = e.diagnostics().isBlank() ? e.getMessage() : e.diagnostics();
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        what + ": " + String.valueOf(reason).strip().replaceAll("\\s+", " "),
        "Check that libvirtd or virtqemud is running, and that you may use it. For another"
            + " connection, give --libvirt URI.",
        e);
  }

  private void runChecks(
      Report report, Workspace workspace, Accelerator accelerator, Duration timeout) {
    Checks checks = new Checks(commands, virsh, workspace, accelerator, this::warn);
    boolean first = true;
    for (Check check : checks.all()) {
      if (!report.passed() || signal.isDone()) {
        report.result(check.name(), Outcome.SKIPPED, Duration.ZERO, "");
        continue;
      }
      long start = System.nanoTime();
      try {
        String detail = runWithin(timeout, check, checks);
        report.result(check.name(), Outcome.PASSED, Elapsed.since(start), detail);
      } catch (IOException e) {
        if (signal.isDone()) {
          report.result(check.name(), Outcome.SKIPPED, Duration.ZERO, "interrupted");
        } else {
          fail(report, check.name(), start, e);
          printLog(workspace);
          if (first && accelerator == Accelerator.KVM) {
            note("to see whether KVM is the cause, repeat the test with --accel tcg");
          }
        }
      }
      first = false;
    }
  }

  /// A check has its own thread, because it may block in native code.
  private String runWithin(Duration timeout, Check check, Checks checks) throws IOException {
    CompletableFuture<String> result = new CompletableFuture<>();
    Thread worker =
        Thread.ofPlatform()
            .daemon()
            .name("self-test-" + check.name())
            .start(() -> {
              try {
                result.complete(check.body().call());
              } catch (Throwable e) {
                result.completeExceptionally(e);
              }
            });
    var _ = signal.thenRun(() -> result.completeExceptionally(new CheckFailure("interrupted")));
    try {
      try {
        return result.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
      } catch (TimeoutException _) {
        throw new CheckFailure("timed out waiting for " + checks.activity());
      } catch (ExecutionException e) {
        throw e.getCause() instanceof IOException cause ? cause : new IOException(e.getCause());
      } finally {
        worker.interrupt();
        worker.join(GRACE);
      }
    } catch (InterruptedException e) {
      throw new IOException("interrupted", e);
    }
  }

  /// Returns false if something is left.
  private boolean remove(Report report, Workspace workspace) {
    long start = System.nanoTime();
    try {
      workspace.remove();
    } catch (IOException e) {
      fail(report, "clean-up", start, e);
      note("remove the rest with: varve self-test --clean-up --dir " + ShellWord.of(parent));
      return false;
    }
    report.result("clean-up", Outcome.PASSED, Elapsed.since(start), "no domain or file is left");
    return true;
  }

  private void fail(Report report, String check, long start, IOException error) {
    CheckFailure failure =
        error instanceof CheckFailure known
            ? known
            : new CheckFailure("an unexpected error; see standard error", error.toString());
    report.result(
        check, Outcome.FAILED, Elapsed.since(start), String.valueOf(failure.getMessage()));
    failure.diagnostics().strip().lines().forEach(line -> terminal.err().println("  " + line));
  }

  /// Prints QEMU's own messages, because its log is about to be deleted.
  private void printLog(Workspace workspace) {
    try {
      for (Path log : workspace.logFiles()) {
        // They follow its command line.
        Files.readAllLines(log, StandardCharsets.ISO_8859_1).reversed().stream()
            .takeWhile(line -> !line.endsWith("\\") && !line.startsWith("-"))
            .toList()
            .reversed()
            .forEach(line -> terminal.err().println("  QEMU's log: " + line));
      }
    } catch (IOException e) {
      note("cannot read QEMU's log: " + e);
    }
  }

  private void warn(String warning) {
    // An interrupt causes warnings of its own.
    if (!signal.isDone() && warnings.add(warning)) {
      note("warning: " + warning);
    }
  }

  private void note(String text) {
    terminal.err().println("varve: " + text);
  }
}
