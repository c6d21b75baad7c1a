// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.DiskAddress;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.failover.HostStatus;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecords;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.ClusterBed.Node;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Three hosts that share the pool `p` in a local directory, each with a libvirt daemon.
final class VmBed implements AutoCloseable {
  final ClusterBed cluster;
  private final Path root;
  private final List<LibvirtDaemon> daemons = new ArrayList<>();

  VmBed(Path root) {
    this.root = root;
    this.cluster = new ClusterBed(root);
  }

  void start() throws IOException {
    Path programs = Files.createDirectory(root.resolve("bin"));
    Path systemctl = programs.resolve("systemctl");
    Files.writeString(systemctl, "#!/bin/sh\nread -r state <\"$0.state\"; echo $state\n");
    Files.setPosixFilePermissions(systemctl, PosixFilePermissions.fromString("rwx------"));
    setSystemState("running");
    for (int i = 0; i < 3; i++) {
      daemons.add(LibvirtDaemon.startAsRoot());
      Node node =
          cluster.add(
              Map.of("LIBVIRT_DEFAULT_URI", daemons.get(i).uri(), "PATH", programs.toString()));
      if (i == 0) {
        node.create();
      } else {
        node.join(host(1), false);
      }
    }
    host(1).varve().pools().create(PoolSpec.virtual("p", pool()));
    Internals.of(host(1).varve()).sharedPools().share("p");
    ClusterBed.await(
        "all hosts report the pool",
        () ->
            HostStatus.all(host(1).cluster().store()).values().stream()
                    .filter(status -> status.pools().contains("p"))
                    .count()
                == 3);
  }

  /// Sets what `systemctl is-system-running` prints on all hosts.
  void setSystemState(String state) throws IOException {
    AtomicFile.of(root.resolve("bin/systemctl.state")).write(state + "\n");
  }

  Path pool() {
    return root.resolve("pool");
  }

  Node host(int number) {
    return cluster.host(number);
  }

  LibvirtDaemon libvirt(int host) {
    return daemons.get(host - 1);
  }

  Path createDisk(int host, String name) {
    host(host).varve().disks().create("p", name, DiskSpec.of(1 << 20));
    return host(host).varve().disks().path(DiskAddress.disk("p", name));
  }

  /// Defines and registers a VM that is off, with a disk of its name.
  void add(int host, String vm) throws IOException {
    libvirt(host).define(vm, createDisk(host, vm));
    register(host, vm);
  }

  void register(int host, String vm) {
    host(host).varve().vms().add(vm, "libvirt:" + libvirt(host).uri() + "#" + vm);
    // As the operation does. Until then, other hosts cannot route a request to this one.
    Internals.of(host(host).varve()).owners().recordVms();
  }

  /// The records, as `h3` reads them.
  VmRecords records() {
    return new VmRecords(host(3).cluster().store());
  }

  Optional<VmRecord> record(String vm) {
    return records().all().stream().filter(each -> each.name().equals(vm)).findFirst();
  }

  VmRecord await(String vm, String what, Predicate<VmRecord> condition) {
    AtomicReference<VmRecord> last = new AtomicReference<>();
    ClusterBed.await(
        vm + " " + what,
        () -> {
          last.set(record(vm).orElse(null));
          return last.get() != null && condition.test(last.get());
        });
    return last.get();
  }

  /// The names of a host's domains.
  List<String> domains(int host, String... options) {
    try {
      String[] list =
          Stream.concat(Stream.of("list", "--name"), Stream.of(options)).toArray(String[]::new);
      return libvirt(host).virsh(list).ok().out().lines().filter(each -> !each.isBlank()).toList();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Kills the QEMU of a domain, and waits until libvirt has noticed.
  void crash(int host, String vm) throws IOException {
    String uuid = query(host, "domuuid", vm);
    String id = query(host, "domid", vm);
    ProcessHandle.allProcesses()
        .filter(each -> each.info().arguments().map(List::of).orElse(List.of()).contains(uuid))
        .forEach(qemu -> {
          qemu.destroyForcibly();
          ClusterBed.await("QEMU exits", () -> !qemu.isAlive());
        });
    ClusterBed.await(
        "libvirt notices the crash", () -> id.equals("-") || !id.equals(query(host, "domid", vm)));
  }

  /// The output of a `virsh` command about one domain.
  String query(int host, String command, String vm) {
    try {
      return libvirt(host).virsh(command, vm).ok().out().strip();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Stops a host's server, and waits for the end of its lease.
  void stop(int host) throws IOException {
    host(host).stop();
    host(3).awaitSeeing(host(host), false);
  }

  /// Starts a host's server again, and waits until every host sees all others as alive.
  void resume(int host) throws IOException {
    host(host).start();
    cluster.awaitHealthy();
  }

  @Override
  public void close() throws IOException {
    try {
      cluster.close();
    } finally {
      for (LibvirtDaemon daemon : daemons) {
        daemon.close();
      }
    }
  }
}
