// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

import io.varve.cli.ExitCode;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.image.words.ShellWord;
import io.varve.ops.ByteSize;
import io.varve.ops.io.Folders;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/// Snapshots, changes, reverts, clones and deletes an ext4 disk on both kinds of storage, and
/// verifies the results with e2fsprogs and QEMU.
public final class Demo {
  private static final int IMAGE_MEBIBYTES = 256;

  private final DemoHost host;
  private final Terminal terminal;

  public Demo(DemoHost host, Terminal terminal) {
    this.host = host;
    this.terminal = terminal;
  }

  /// Returns the exit code: 0 if all checks pass.
  ///
  /// @param place an empty or new directory to work in; null for a temporary one
  /// @param keep keeps the directory afterwards
  public int run(@Nullable Path place, boolean keep) throws IOException {
    Ext4 ext4 = new Ext4(need("mke2fs"), need("debugfs"), need("e2fsck"));
    Tool cp =
        find("cp").orElseThrow(() -> new UsageException("cp is missing", "install coreutils"));
    Path folder = folder(place);
    boolean kept = keep || place != null;
    try {
      Scene scene = new Scene(host, terminal, folder, ext4, cp, find("qemu-img"));
      int code = tell(scene);
      if (kept) {
        terminal
            .out()
            .println(
                "Kept in "
                    + folder
                    + "; to use it, run: export VARVE_HOME="
                    + ShellWord.of(scene.home));
      }
      return code;
    } finally {
      if (!kept) {
        Folders.delete(folder);
      }
      terminal.flush();
    }
  }

  /// Builds a sample site and shows it in the console, until the program is stopped.
  ///
  /// @param place see [#run]
  public int runConsole(@Nullable Path place, boolean keep) throws IOException {
    Ext4 ext4 = new Ext4(need("mke2fs"), need("debugfs"), need("e2fsck"));
    Path folder = folder(place);
    CompletableFuture<Boolean> cleaned = new CompletableFuture<>();
    // Ctrl-C is the normal end, and must not leave the guest or the files behind.
    Runtime.getRuntime()
        .addShutdownHook(
            new Thread(() -> cleaned.completeOnTimeout(false, 1, TimeUnit.MINUTES).join()));
    try (ConsoleDemo demo = new ConsoleDemo(host, terminal, folder, find("qemu-system-x86_64"))) {
      demo.build(ext4);
      terminal.err().println("To use commands too: export VARVE_HOME=" + ShellWord.of(demo.home()));
      return host.run(terminal, "console", "--home", demo.home().toString());
    } finally {
      try {
        if (!keep && place == null) {
          Folders.delete(folder);
        }
      } finally {
        cleaned.complete(true);
      }
    }
  }

  private int tell(Scene scene) throws IOException {
    long start = System.nanoTime();
    terminal.out().println(scene.narrator.bold("Varve: snapshots and clones of VM disks"));
    scene.narrator.say(
        "Working in DIR=%s. All figures are measured in this run.".formatted(scene.folder));
    makeFileSystem(scene);
    new StorageStory(scene).tell();
    new ComputeStory(scene).tell();
    new CloneStory(scene).tell();
    new DeleteStory(scene).tell();
    new CostStory(scene).tell();
    new RuleStory(scene).tell();
    new VmStory(scene, find("qemu-system-x86_64")).tell();
    new Judgement(scene).tell();
    terminal.out().println();
    Verdicts verdicts = scene.verdicts;
    verdicts.bad().forEach(text -> scene.narrator.verdict(false, text));
    terminal
        .out()
        .println(
            scene.narrator.bold(
                "%d checks, %d failed, in %s"
                    .formatted(
                        verdicts.good() + verdicts.bad().size(),
                        verdicts.bad().size(),
                        Elapsed.human(Elapsed.since(start)))));
    return verdicts.bad().isEmpty() ? ExitCode.OK : ExitCode.ERROR;
  }

  private static void makeFileSystem(Scene scene) throws IOException {
    scene.narrator.scene("Create a server's disk with an ext4 file system");
    Path files = scene.folder.resolve("files");
    SampleFiles.Content content = SampleFiles.make(files);
    long start = System.nanoTime();
    scene.ext4.make(scene.reference("start"), files, IMAGE_MEBIBYTES);
    scene.narrator.command(
        "mke2fs -t ext4 -d files shop.raw %dM".formatted(IMAGE_MEBIBYTES),
        Elapsed.human(Elapsed.since(start)));
    scene.narrator.say(
        "%d files, %s of text and programs, created without root"
            .formatted(content.files(), ByteSize.human(content.bytes())));
    Folders.delete(files);
  }

  private Optional<Tool> find(String name) {
    return Tool.find(name, terminal.variable("PATH"));
  }

  private Tool need(String name) {
    return find(name)
        .orElseThrow(() ->
            new UsageException(
                "the demo needs " + name + ", which is not installed",
                "install e2fsprogs (for example: apt-get install e2fsprogs)"));
  }

  private static Path folder(@Nullable Path place) throws IOException {
    if (place == null) {
      return Files.createTempDirectory("varve-demo-");
    }
    Path folder = place.toAbsolutePath().normalize();
    Files.createDirectories(folder);
    try (var entries = Files.list(folder)) {
      if (entries.findAny().isPresent()) {
        throw new UsageException(folder + " is not empty", "specify an empty or new directory");
      }
    }
    return folder;
  }
}
