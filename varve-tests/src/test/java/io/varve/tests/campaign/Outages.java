// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ThreeHosts;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/// The faults of a long campaign after which the cluster must start the guest by itself, or must
/// not disturb it. Each method returns when the hosts are up again.
record Outages(Hosts hosts, List<Workload> workloads, Guest guest) {
  /// Stands in for Ceph's default of an hour, and must outlast a takeover.
  private static final String SHORT_BLOCK_SECONDS = "90";

  /// An unused address, whose block expires just after the host's would.
  private static final String CONTROL = "10.99.0.99:0/1";

  private static final String BLOCK_SETTING = "mon_osd_blocklist_default_expire";

  void restartServer(int host) throws IOException {
    hosts.stop(host, Hosts.SERVER);
    hosts.startServer(host);
  }

  /// The guest's host stops its guests and then its server, as systemd would.
  void restartHost() throws IOException {
    int host = guest.host();
    for (Workload workload : workloadsOn(List.of(host))) {
      workload.stop(workload.writer());
    }
    hosts.beginShutdown(host);
    hosts.shell(host, "virsh destroy " + Guest.VM).ok();
    hosts.await(
        "its server to see the guest off",
        () -> !hosts.get(host, "/cluster/vms").at("/0/running").asBoolean(true));
    hosts.stop(host, Hosts.SERVER);
    reboot(List.of(host));
  }

  void cutPower() throws IOException {
    reboot(Hosts.ALL);
  }

  private void reboot(List<Integer> victims) throws IOException {
    for (int host : victims) {
      kill(host);
    }
    for (int host : hosts.store == ThreeHosts.Store.CEPH ? victims : List.<Integer>of()) {
      // Ceph would do this by itself after five minutes.
      evict(host);
    }
    for (int host : victims) {
      hosts.boot(host);
    }
    hosts.awaitCluster();
    guest.requireRebooted();
    for (Workload workload : workloadsOn(victims)) {
      workload.start(workload.writer().host);
    }
  }

  private void kill(int host) throws IOException {
    hosts.bed.kill(host);
    guest.lose(host);
  }

  private List<Workload> workloadsOn(List<Integer> some) {
    return workloads.stream().filter(each -> some.contains(each.writer().host)).toList();
  }

  /// The guest and a served disk lose their host. The acting host fails as soon as it has taken a
  /// disk, and the first one then returns.
  void failDuringTakeover(Workload workload, int acting) throws IOException {
    int first = workload.writer().host;
    int third = Hosts.except(first).stream().filter(host -> host != acting).findAny().orElseThrow();
    if (guest.host() != first) {
      guest.migrate(first, third);
      guest.requireExactlyOne();
    }
    List<Workload> affected = workloadsOn(List.of(first, acting));
    kill(first);
    hosts.await("the lease to expire", () -> hosts.isDown(first, acting));
    FutureTask<ToolRun> takeover =
        new FutureTask<>(() -> hosts.takeOver(first, acting, "{'restart':true}"));
    Thread.ofPlatform().daemon().start(takeover);
    hosts.await(
        "a disk to be taken",
        () -> {
          JsonNode owners = hosts.get(third, "/owners");
          // The list omits the pool while the failed host blocks it.
          return owners.isArray()
              && !owners.isEmpty()
              && owners
                  .valueStream()
                  .noneMatch(each ->
                      each.path("disk").asString().equals("main/" + workload.disk)
                          && each.at("/owner/host").asString().equals("h" + first));
        });
    kill(acting);
    hosts.await("the request to end", takeover::isDone);
    hosts.boot(first);
    hosts.awaitServer(first);
    hosts.takeOver(acting, third, "{'restart':true}").ok();
    hosts.boot(acting);
    hosts.awaitCluster();
    guest.requireRebooted();
    for (Workload each : affected) {
      // The interrupted takeover may not have reached every disk.
      each.start(each.isRegisteredOn(first) ? first : third);
    }
  }

  /// The others must notice that the voter cannot start, and its server must rebuild it.
  void damageEtcd(int victim, int observer) throws IOException {
    Path data = hosts.bed.directory(victim).toRealPath().resolve("home/cluster/etcd/data");
    try (Stream<Path> files = Files.list(data.resolve("member/wal"))) {
      for (Path log : files.filter(file -> file.toString().endsWith(".wal")).toList()) {
        try (RandomAccessFile file = new RandomAccessFile(log.toFile(), "rw")) {
          file.seek(600);
          file.writeBytes("damaged".repeat(9));
        }
      }
    }
    Path marker = Files.createFile(data.resolve("member/old"));
    Optional<List<String>> arguments = Optional.of(List.of("--data-dir=" + data));
    ProcessHandle.allProcesses()
        .filter(each -> each.info().arguments().map(List::of).equals(arguments))
        .forEach(ProcessHandle::destroyForcibly);
    hosts.await(
        "the report of the voter",
        () ->
            hosts
                .get(observer, "/cluster")
                .path("members")
                .path(victim - 1)
                .hasNonNull("etcdProblem"));
    hosts.await("its rebuild", () -> Files.notExists(marker));
    hosts.await(
        "three healthy voters",
        () ->
            hosts
                    .get(observer, "/cluster")
                    .path("members")
                    .valueStream()
                    .filter(
                        each -> each.path("voter").asBoolean() && !each.hasNonNull("etcdProblem"))
                    .count()
                == Hosts.ALL.size());
  }

  void crashWithoutLibvirt() throws IOException {
    int host = guest.host();
    hosts.stop(host, "libvirtd");
    hosts.shell(host, "kill -KILL $(cat /run/libvirt/qemu/" + Guest.VM + ".pid)").ok();
    hosts.await(
        "the report of the VM",
        () -> hosts.get(host, "/cluster/vms").path(0).hasNonNull("problem"));
    guest.lose(host);
    hosts.bed.startLibvirt(host);
    guest.requireRebooted();
  }

  /// Disconnects a host, and evicts it as Ceph does with its default setting.
  void evictBriefly(int victim) throws IOException {
    String setting = ceph("config", "get", "mon", BLOCK_SETTING).strip();
    hosts.bed.disconnect(victim);
    ceph("config", "set", "mon", BLOCK_SETTING, SHORT_BLOCK_SECONDS);
    evict(victim);
    ceph("osd", "blocklist", "add", CONTROL, SHORT_BLOCK_SECONDS);
    ceph("config", "set", "mon", BLOCK_SETTING, setting);
  }

  /// Waits until the block of [#evictBriefly] would have expired. The takeover must have extended
  /// it.
  void outlastBlock(int victim) throws IOException {
    hosts.await(
        "the block to expire",
        () -> {
          // Ceph drops expired entries only when its map changes.
          ceph("osd", "blocklist", "add", "10.99.0.98:0/1", "1");
          return !ceph("osd", "blocklist", "ls").contains(CONTROL);
        });
    assertThat(ceph("osd", "blocklist", "ls")).contains("10.99.0." + victim + ":");
  }

  private void evict(int host) throws IOException {
    ceph("tell", "mds.pool:0", "client", "evict", "client_metadata.hostname=h" + host);
  }

  private String ceph(String... arguments) throws IOException {
    String[] command =
        Stream.concat(Stream.of("ceph"), Stream.of(arguments)).toArray(String[]::new);
    return hosts.bed.run(ThreeHosts.STORE, command).ok().out();
  }
}
