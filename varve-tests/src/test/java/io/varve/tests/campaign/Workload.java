// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/// A served disk and its succession of writers. It is registered as a VM of the same name.
final class Workload {
  final String disk;
  private final Hosts hosts;
  private final AtomicLong numbers = new AtomicLong();
  private int generations;
  private @Nullable Writer writer;

  Workload(Hosts hosts, String disk) {
    this.hosts = hosts;
    this.disk = disk;
  }

  Writer writer() {
    return Objects.requireNonNull(writer);
  }

  /// Exports the disk on a host, and starts a writer.
  void start(int host) throws IOException {
    hosts.post(host, "/exports", "{'disk':'main/" + disk + "'}");
    open(host);
    if (!isRegisteredOn(host)) {
      register();
    }
    resume();
  }

  /// A host that has rebooted still has the VM, unless its disk was taken over.
  boolean isRegisteredOn(int host) {
    return Files.exists(hosts.bed.directory(host).resolve("home/vms/" + disk));
  }

  /// Starts a new writer on a host, and returns when it has flushed a write. The old one, if any,
  /// is left alone. [#resume] must follow.
  void open(int host) throws IOException {
    hosts.await(
        "a writer of %s on h%d".formatted(disk, host),
        () -> {
          writer = new Writer(hosts, host, disk, ++generations, numbers);
          boolean written = writer.write(true);
          if (!written) {
            // Its server refuses it while the pool seems to hang.
            writer.quit();
          }
          return written;
        });
  }

  /// Records what the disk contains before later writes can hide a loss.
  void read() throws IOException {
    Path raw = hosts.folder.resolve(disk + ".raw");
    long start = hosts.history.now();
    String convert = "qemu-img convert --image-opts %s %s".formatted(Writer.options(disk), raw);
    hosts.patiently(() -> hosts.shell(writer().host, convert)).ok();
    hosts.history.add(
        new History.Read(disk, disk, Blocks.consume(raw), start, hosts.history.now()));
  }

  /// Reads the disk, and starts the new writer's loop.
  void resume() throws IOException {
    read();
    writer().start();
  }

  /// What a platform does after it has started a VM.
  void register() throws IOException {
    String body = "{'name':'%s','address':'serve:%s#main/%1$s'}".formatted(disk, Hosts.API_SOCKET);
    hosts.post(writer().host, "/vms", body);
  }

  /// The hand-over of plain QEMU: both sides are connected while the source still writes.
  ///
  /// @param via the host that gets the requests
  /// @param label of its timings
  void migrate(int target, int via, String label) throws IOException {
    String path = "/vms/" + disk + "/migration";
    Writer source = writer();
    hosts.post(via, path, "{'host':'h" + target + "'}");
    awaitProgress();
    hosts.await(source + " to pause", source::halt);
    open(target);
    resume();
    stop(source);
    writer().takeLongestWrite();
    long pause = hosts.post(via, path + "/finish", "{}").path("pauseMicros").asLong();
    awaitProgress();
    hosts.timings.add(label + ", the pause that the server reports", pause / 1e6);
    hosts.timings.add(label + ", the slowest write", writer().takeLongestWrite());
  }

  /// A writer whose disk was not taken over must never see an error.
  void awaitProgress() throws IOException {
    Writer current = writer();
    long before = current.flushes();
    hosts.await(
        "progress of " + current,
        () -> {
          assertThat(current.hasExited()).as("%s has exited", current).isFalse();
          assertThat(current.failures()).as("failed writes of %s", current).isZero();
          return current.flushes() > before + 1;
        });
  }

  void stop(Writer which) throws IOException {
    hosts.await(which + " to pause", which::halt);
    which.quit();
    hosts.await(which + " to exit", which::hasExited);
  }
}
