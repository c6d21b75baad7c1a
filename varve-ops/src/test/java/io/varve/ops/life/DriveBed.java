// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Operation;
import io.varve.api.backup.BackupOperations;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.api.protection.ProtectVmBuilder;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.Status;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.AttentionKind;
import io.varve.api.system.Drive;
import io.varve.api.system.DriveState;
import io.varve.api.system.SystemRequest;
import io.varve.engine.model.PoolSpec;
import io.varve.ops.Enums;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;

/// A host with an injected clock, hooks that log their calls, and the mount point of its drives.
final class DriveBed implements AutoCloseable {
  final Host host;
  final Path mountPoint;

  /// Runs whenever the host reads its clock.
  volatile Runnable onClock = () -> {};

  private final Path folder;
  private final SimulatedSsh ssh;
  private final List<Host> hosts = new ArrayList<>();
  private final AtomicLong millis =
      new AtomicLong(Instant.parse("2027-01-04T08:00:00Z").toEpochMilli());

  DriveBed(Path folder) throws IOException {
    this.folder = folder;
    this.ssh = new SimulatedSsh(folder.resolve("ssh"));
    this.mountPoint = Files.createDirectory(folder.resolve("mnt"));
    this.host = newHost("kvm1");
    for (HookEvent event : List.of(HookEvent.FAILURE, HookEvent.UPKEEP_OK)) {
      Files.createFile(log(event));
      host.call(
          HookOperations.SET,
          new SetHook(
              Enums.word(event),
              event,
              null,
              "(cat; echo) >>" + log(event),
              null,
              null,
              false,
              List.of(),
              null,
              null,
              null,
              null,
              null));
    }
  }

  /// It has the pool `main`.
  Host newHost(String name) throws IOException {
    InstantSource clock =
        () -> {
          onClock.run();
          return Instant.ofEpochMilli(millis.incrementAndGet());
        };
    hosts.add(new Host(folder.resolve(name), clock, UUID::randomUUID, ssh, "main"));
    return hosts.getLast();
  }

  /// What the hook for an event has received.
  Path log(HookEvent event) {
    return folder.resolve(Enums.word(event) + ".log");
  }

  static <Q extends Record, R> R call(Host on, Operation<Q, R> operation, Map<String, ?> fields) {
    return on.call(operation, ApiJson.mapper().convertValue(fields, operation.requestType()));
  }

  /// Creates the pool or the repository on the mounted drive.
  void add(String to, Path path, boolean autoPrune) {
    add(host, to, path, autoPrune);
  }

  void add(Host on, String to, Path path, boolean autoPrune) {
    if (to.startsWith("repo::")) {
      Map<String, Object> fields =
          new HashMap<>(
              Map.of(
                  "repository", to.substring("repo::".length()),
                  "location", path.toString(),
                  "password", Restic.PASSWORD));
      if (autoPrune) {
        fields.put("autoPrune", true);
      }
      call(on, BackupOperations.ADD_REPOSITORY, fields);
    } else {
      on.varve.pools().create(PoolSpec.virtual(to, path));
    }
  }

  void protect(ProtectVmBuilder request) {
    ProtectionReport report = host.call(ProtectionOperations.PROTECT, request.build());
    assertThat(report.ok()).as("%s", report).isTrue();
  }

  void pass(Duration time) {
    millis.addAndGet(time.toMillis());
  }

  Instant now() {
    return Instant.ofEpochMilli(millis.get());
  }

  UpkeepReport upkeep() {
    return host.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
  }

  Status status() {
    return host.call(ProtectionOperations.STATUS, new SystemRequest());
  }

  /// Without the advice that depends on the machine.
  List<AttentionItem> findings() {
    return status().attention().stream()
        .filter(item -> item.urgent() || item.kind() == AttentionKind.REPLICA_STALE)
        .toList();
  }

  Map<String, DriveState> drives() {
    return status().drives().stream().collect(Collectors.toMap(Drive::destination, Drive::state));
  }

  @Override
  public void close() throws IOException {
    hosts.forEach(Host::close);
    ssh.close();
  }
}
