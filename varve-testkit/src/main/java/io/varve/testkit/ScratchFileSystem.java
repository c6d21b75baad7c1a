// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.Closeable;
import java.io.IOException;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Assumptions;

/// A file system of a test's own, mounted for as long as it is open. Where the machine does not
/// allow that (not root, no such tool) the test is skipped.
///
/// @param root the folder that it is mounted on
public record ScratchFileSystem(Path root) implements Closeable {
  /// A tmpfs of so many bytes: for running out of space.
  public static ScratchFileSystem tmpfs(Path folder, long bytes) throws IOException {
    Path root = Files.createDirectories(folder.resolve("tmpfs"));
    return mount(root, "-t", "tmpfs", "-o", "size=" + bytes, "tmpfs");
  }

  /// An XFS, which can share blocks, in a sparse file of 320 MiB.
  public static ScratchFileSystem xfs(Path folder) throws IOException {
    return loop(folder, "xfs", "-m", "reflink=1");
  }

  /// A Btrfs in a sparse file of 320 MiB.
  public static ScratchFileSystem btrfs(Path folder) throws IOException {
    return loop(folder, "btrfs");
  }

  private static ScratchFileSystem loop(Path folder, String type, String... options)
      throws IOException {
    Path file = folder.resolve(type + ".img");
    try (RandomAccessFile device = new RandomAccessFile(file.toFile(), "rw")) {
      device.setLength(320L << 20);
    }
    List<String> command = new ArrayList<>(List.of("mkfs." + type, "-q", "-f"));
    command.addAll(Arrays.asList(options));
    command.add(file.toString());
    run(command);
    Path root = Files.createDirectories(folder.resolve(type));
    return mount(root, "-o", "loop", file.toString());
  }

  /// A second mount of a new directory in `folder`.
  public static ScratchFileSystem bind(Path folder) throws IOException {
    Path root = Files.createDirectories(folder.resolve("bound"));
    return mount(root, "--bind", root.toString());
  }

  /// A FUSE file system (`bindfs`) that shows the folder `beneath`.
  public static ScratchFileSystem fuse(Path folder) throws IOException {
    Path beneath = Files.createDirectories(folder.resolve("beneath"));
    Path root = Files.createDirectories(folder.resolve("fuse"));
    run(List.of("bindfs", beneath.toString(), root.toString()));
    return new ScratchFileSystem(root);
  }

  /// A mount of `rclone` with its default options, which shows the folder `remote`. It can write a
  /// file only when it creates it.
  public static ScratchFileSystem rclone(Path folder) throws IOException {
    Path remote = Files.createDirectories(folder.resolve("remote"));
    Path root = Files.createDirectories(folder.resolve("rclone"));
    Path config = Files.createFile(folder.resolve("rclone.conf"));
    run(
        List.of(
            "rclone",
            "mount",
            "--daemon",
            "--config=" + config,
            "--cache-dir=" + folder.resolve("cache"),
            remote.toString(),
            root.toString()));
    return new ScratchFileSystem(root);
  }

  private static ScratchFileSystem mount(Path root, String... arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("mount"));
    command.addAll(Arrays.asList(arguments));
    command.add(root.toString());
    run(command);
    return new ScratchFileSystem(root);
  }

  private static void run(List<String> command) throws IOException {
    Tools.require(command.getFirst());
    ToolRun run = ToolRun.of(command);
    if (run.exit() != 0) {
      Assumptions.abort("no file system of our own: " + run);
    }
  }

  /// Stops the daemon of a [#fuse] file system, so that every access blocks until the result is
  /// closed.
  public Closeable hang() throws IOException {
    String command = "bindfs " + root.resolveSibling("beneath") + " " + root;
    List<String> daemons =
        ProcessHandle.allProcesses()
            .filter(process -> process.info().commandLine().orElse("").endsWith(command))
            .map(process -> Long.toString(process.pid()))
            .toList();
    Assumptions.assumeTrue(daemons.size() == 1, "the bindfs process cannot be found");
    ToolRun.of(List.of("sh", "-c", "kill -STOP " + daemons.getFirst())).ok();
    return () -> ToolRun.of(List.of("sh", "-c", "kill -CONT " + daemons.getFirst())).ok();
  }

  /// Replaces a [#fuse] mount by a new one. What is blocked on the old one stays blocked.
  public void remount() throws IOException {
    ToolRun.of(List.of("umount", "--lazy", "--no-canonicalize", root.toString())).ok();
    run(List.of("bindfs", root.resolveSibling("beneath").toString(), root.toString()));
  }

  /// Uses up all space that is left, and returns the file that holds it.
  public Path fill() throws IOException {
    Path rest = root.resolve("rest");
    try (OutputStream out = Files.newOutputStream(rest)) {
      byte[] page = new byte[4096];
      while (Files.getFileStore(root).getUsableSpace() > 0) {
        out.write(page);
      }
    }
    return rest;
  }

  @Override
  public void close() throws IOException {
    ToolRun.of(List.of("umount", root.toString())).ok();
  }
}
