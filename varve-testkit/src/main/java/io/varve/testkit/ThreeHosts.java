// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Assumptions;

/// Three hosts in namespaces that share a real distributed file system; see
/// `dev/hosts/three-hosts`.
///
/// It needs root and the file system's Debian packages. Without them a test is skipped, or fails if
/// `CI=true`.
public final class ThreeHosts implements Closeable {
  /// Where every host has mounted the file system.
  public static final Path MOUNT = Path.of("/mnt/pool");

  /// The number of the host that runs the file system's servers.
  public static final int STORE = 0;

  /// The shared file system.
  public enum Store {
    CEPH("/usr/bin/ceph-fuse"),
    GLUSTER("/usr/sbin/glusterd"),
    /// Each host runs its own kernel, which the script downloads.
    NFS("/usr/sbin/sshd");

    private final String program;

    Store(String program) {
      this.program = program;
    }
  }

  private final Path script;
  private final Path bed;
  private final Duration lifetime;

  private ThreeHosts(Path script, Path bed, Duration lifetime) {
    this.lifetime = lifetime;
    this.script = script;
    this.bed = bed;
  }

  /// Starts the hosts.
  ///
  /// @param checkout the root of the source tree
  /// @param folder for the bed's files; all hosts see it at the same path
  public static ThreeHosts start(Path checkout, Path folder, Store store) throws IOException {
    return start(checkout, folder, store, Duration.ofHours(1));
  }

  /// @param lifetime after which the hosts stop by themselves, should the test have died
  public static ThreeHosts start(Path checkout, Path folder, Store store, Duration lifetime)
      throws IOException {
    Tiers.require("cluster");
    if (!"true".equals(System.getenv("CI"))) {
      Assumptions.assumeTrue(
          System.getProperty("user.name").equals("root") && Files.exists(Path.of(store.program)),
          "three hosts need root and " + store.program);
    }
    ThreeHosts hosts =
        new ThreeHosts(checkout.resolve("dev/hosts/three-hosts"), folder.resolve("bed"), lifetime);
    hosts.control(List.of("up", store.name().toLowerCase(Locale.ROOT))).ok();
    return hosts;
  }

  /// The command line that runs `command` on a host (1 to 3), with that host's `VARVE_HOME`.
  public List<String> command(int host, String... command) {
    List<String> line =
        new ArrayList<>(List.of(script.toString(), bed.toString(), "run", Integer.toString(host)));
    line.addAll(List.of(command));
    return line;
  }

  /// The command that runs a class of the tests in a JVM of its own.
  public static String[] java(Class<?> main, String argument) {
    return new String[] {
      Path.of(System.getProperty("java.home"), "bin", "java").toString(),
      "-XX:TieredStopAtLevel=1",
      "-XX:+UseSerialGC",
      "--enable-native-access=ALL-UNNAMED",
      "-cp",
      System.getProperty("java.class.path"),
      main.getName(),
      argument
    };
  }

  /// Runs a command on a host, whatever its exit code.
  public ToolRun run(int host, String... command) throws IOException {
    return ToolRun.of(command(host, command));
  }

  /// The directory with a host's home and logs. It outlasts a reboot.
  public Path directory(int host) {
    return bed.resolve(Integer.toString(host));
  }

  /// Starts a command in the background. It logs to `NAME.log` in [#directory].
  public void spawn(int host, String name, String... command) throws IOException {
    DaemonLogs.watch(directory(host).resolve(name + ".log"));
    List<String> arguments = new ArrayList<>(List.of(name));
    arguments.addAll(List.of(command));
    control("spawn", host, arguments.toArray(String[]::new)).ok();
  }

  /// Sends a signal to a command of [#spawn]. Returns false if it has exited.
  public boolean signal(int host, String name, String signal) throws IOException {
    return control("signal", host, name, signal).exit() == 0;
  }

  /// Starts a host's own libvirtd, which is `qemu:///system` there.
  public void startLibvirt(int host) throws IOException {
    control("libvirt", host).ok();
  }

  /// Disconnects a host from the other hosts and from the store.
  public void disconnect(int host) throws IOException {
    control("disconnect", host).ok();
  }

  /// Drops the packets that one host sends to another, or to the [#STORE].
  public void block(int from, int to) throws IOException {
    control("block", from, Integer.toString(to)).ok();
  }

  /// Undoes [#disconnect], and every [#block] of this host's packets.
  public void connect(int host) throws IOException {
    control("connect", host).ok();
  }

  /// Cuts a host's power: its processes, mounts, `/run` and `/dev/shm` are gone.
  public void kill(int host) throws IOException {
    control("kill", host).ok();
  }

  /// Starts a killed host, and mounts the file system.
  public void boot(int host) throws IOException {
    control("boot", host).ok();
  }

  /// Mounts the file system again. Open descriptors stay with the old mount.
  public void remount(int host) throws IOException {
    control("remount", host).ok();
  }

  /// Cuts a host off from CephFS or NFS, and passes its locks to the others.
  public void evict(int host) throws IOException {
    disconnect(host);
    control("evict", host).ok();
  }

  /// Brings an evicted host back. Its old descriptors stay dead, and new ones work.
  public void readmit(int host) throws IOException {
    connect(host);
    remount(host);
  }

  /// Makes the NFS server forget a host and its locks, although it is connected.
  public void revokeLocks(int host) throws IOException {
    control("evict", host).ok();
  }

  /// Sends a signal to a host's kernel on NFS. `STOP` suspends the whole host.
  public void signalKernel(int host, String signal) throws IOException {
    control("kernel", host, signal).ok();
  }

  /// Mounts an export of the NFS server on a host: `/pool` or `/squashed`.
  public void mountNfs(int host, String export, String directory, String options)
      throws IOException {
    control("mount", host, export, directory, options).ok();
  }

  /// Cuts the power of the NFS server, and starts it again.
  public void restartStore() throws IOException {
    control(List.of("restart-store")).ok();
  }

  /// Makes CephFS full for good. Each client finds out with its next request to the store.
  public void fill() throws IOException {
    control(List.of("fill")).ok();
  }

  /// Kills every process on the hosts.
  @Override
  public void close() throws IOException {
    if (Files.exists(bed)) {
      control(List.of("down")).ok();
    }
  }

  private ToolRun control(String action, int host, String... arguments) throws IOException {
    List<String> line = new ArrayList<>(List.of(action, Integer.toString(host)));
    line.addAll(List.of(arguments));
    return control(line);
  }

  /// The script has time-outs of its own, which name the step that hangs.
  private ToolRun control(List<String> arguments) throws IOException {
    List<String> line = new ArrayList<>(List.of("env", "LIFETIME=" + lifetime.toSeconds()));
    line.addAll(List.of(script.toString(), bed.toString()));
    line.addAll(arguments);
    return ToolRun.of(line, Duration.ofMinutes(10));
  }
}
