// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SnapshotView;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.RecordFields;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.lang.reflect.RecordComponent;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// No operation of the API changes the contents of a mirror, or adds a snapshot to it.
@Tag("libvirt")
class MirrorGateIT {
  private static LibvirtDaemon daemon;
  private MirrorBed bed;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  /// What only a pull may change.
  private record Contents(long size, int hash, Set<UUID> snapshots) {
    boolean isAsIn(Contents before) {
      return size == before.size && hash == before.hash && before.snapshots.containsAll(snapshots);
    }
  }

  @Test
  void everyOperationThatChangesADiskIsRefusedForAMirror() throws Exception {
    bed.define(
        VirtInstall.BIOS, "web", MirrorBed.disk(bed.image("web.raw", "-f raw %s 4M"), "vda"));
    bed.protect("web", "");
    bed.ok("vm snapshot web@old");
    bed.write("web");
    bed.ok("vm snapshot web@new");
    bed.ok("disk create p/plain 4M");
    bed.ok("snapshot create p/plain@old");
    bed.host.write("p/plain", 1);
    String folder = bed.host.folder.toString();
    FindingBed.shell("cd %s && mkdir saved && cp -a home pool other saved".formatted(folder));
    List<Operation<?, ?>> operations;
    try (Varve varve = Varve.open(bed.host.config())) {
      operations =
          bed.host.dispatcher(varve).operations().stream()
              .filter(each -> each.inPath("disk") && !each.method().equals("GET"))
              .toList();
    }
    List<String> writers = new ArrayList<>();
    for (Operation<?, ?> operation : operations) {
      try (Varve varve = Varve.open(bed.host.config())) {
        Contents plain = contents(varve, "plain");
        Contents mirror = contents(varve, "web");
        String refusal = call(varve, operation, "web");
        assertThat(contents(varve, "web").isAsIn(mirror)).as(operation.id()).isTrue();
        if (call(varve, operation, "plain").isEmpty() && !contents(varve, "plain").isAsIn(plain)) {
          writers.add(operation.id());
          assertThat(refusal).as(operation.id()).contains("mirror");
        }
      }
      FindingBed.shell("cd %s && rm -r home pool other && cp -a saved/* .".formatted(folder));
    }
    assertThat(writers).contains("createSnapshot", "deleteDisk", "revertDisk", "resizeDisk");
  }

  /// A disk that was renamed, moved or deleted is looked up by the name that requests give it.
  private static Contents contents(Varve varve, String name) throws IOException {
    List<DiskView> all = varve.disks().list(null);
    DiskView disk =
        Stream.of(name, name + "-x")
            .flatMap(wanted -> all.stream().filter(each -> each.address().endsWith("/" + wanted)))
            .findFirst()
            .orElse(null);
    if (disk == null) {
      return new Contents(-1, 0, Set.of());
    }
    DiskAddress address = DiskAddress.parse(disk.address());
    try (DiskSession session = varve.data().open(address, false)) {
      ByteBuffer data = ByteBuffer.allocate((int) session.size());
      session.read(0, data);
      return new Contents(
          session.size(),
          Arrays.hashCode(data.array()),
          varve.snapshots().list(address).stream()
              .map(SnapshotView::id)
              .collect(Collectors.toSet()));
    }
  }

  /// Returns the reason for a failure; empty after a success.
  private <Q extends Record> String call(Varve varve, Operation<Q, ?> operation, String disk)
      throws ReflectiveOperationException {
    RecordComponent[] fields = operation.requestType().getRecordComponents();
    Q request =
        operation
            .requestType()
            .getConstructor(
                Arrays.stream(fields).map(RecordComponent::getType).toArray(Class<?>[]::new))
            .newInstance(Arrays.stream(fields).map(field -> value(field, disk)).toArray());
    try {
      bed.host
          .dispatcher(varve)
          .client(Caller.trusted("ann", Channel.COMMAND))
          .call(operation, request, Observer.NONE);
      return "";
    } catch (ApiException e) {
      return e.problem().detail();
    }
  }

  private Object value(RecordComponent field, String disk) {
    String name = field.getName();
    return switch (field.getType().getSimpleName()) {
      case "boolean" -> name.equals("withSnapshots");
      case "int", "long" -> 0;
      case "List" -> name.equals("names") ? List.of(disk + "-x") : List.of();
      case "String" ->
          switch (name) {
            case "pool" -> "p";
            case "disk" -> disk;
            case "snapshot" -> "old";
            case "size" -> "8M";
            case "name" -> disk + "-x";
            case "to" -> "other";
            default ->
                RecordFields.isOptional(field)
                    ? null
                    : bed.host.folder.resolve(disk + "-" + name).toString();
          };
      default -> null;
    };
  }
}
