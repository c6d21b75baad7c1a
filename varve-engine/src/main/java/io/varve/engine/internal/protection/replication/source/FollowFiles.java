// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication.source;

import io.varve.engine.file.RecordFolder;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.lifecycle.CreatorRights;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.model.ScheduleSubject;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The folder `follows` of the home: one file for each source and destination that upkeep
/// replicates. They are never stored in a pool, because each names a host to connect to.
public final class FollowFiles {

  private final RecordFolder folder;

  /// @param subject `pool:NAME`, `disk:POOL/NAME` or `vm:NAME`
  /// @param disk the id of a followed disk, which survives a rename
  /// @param vm the id of a followed VM; null in the file of an earlier release
  public record Follow(
      String subject,
      String destination,
      @Nullable UUID disk,
      @Nullable UUID vm,
      CreatorRights rights) {
    public Follow(String subject, String destination, @Nullable UUID disk) {
      this(subject, destination, disk, null, CreatorRights.UNLIMITED);
    }
  }

  public FollowFiles(Path home) {
    this.folder = new RecordFolder(home.resolve("follows"), "");
  }

  /// The file of a disk is keyed like its [ReplicationRow].
  private static String name(Follow follow) {
    String key =
        follow.disk == null
            ? Objects.toString(follow.vm, follow.subject) + " " + follow.destination
            : ReplicationRow.key(follow.disk, follow.destination);
    return RecordFolder.hashed(key);
  }

  public void put(Follow follow) throws IOException {
    folder.write(
        name(follow),
        new Args()
            .with("subject", follow.subject)
            .with("to", follow.destination)
            .with("disk", follow.disk)
            .with("vm", follow.vm)
            .with("pools", follow.rights.encode())
            .encode());
  }

  /// Gives the file of each followed VM its id and its current name. Idempotent.
  public void bindVms(VmCatalog vms) throws IOException {
    Map<UUID, String> connected = vms.connected();
    // Upkeep reports damaged files.
    for (Follow old : all(_ -> {})) {
      String named = ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, old.subject).orElse(null);
      UUID id = old.vm == null && named != null ? vms.id(named).orElse(null) : old.vm;
      if (id == null) {
        continue;
      }
      Optional<String> name =
          connected.containsKey(id) ? Optional.of(connected.get(id)) : vms.name(id);
      Follow bound =
          new Follow(
              name.map(vm -> ScheduleSubject.vm(vm).argument()).orElse(old.subject),
              old.destination,
              null,
              id,
              old.rights);
      if (!bound.equals(old)) {
        put(bound);
      }
      if (old.vm == null) {
        delete(old);
      }
    }
  }

  boolean exists(Follow follow) {
    return Files.exists(folder.file(name(follow)));
  }

  public void delete(Follow follow) throws IOException {
    folder.delete(name(follow));
  }

  /// Sorted by subject and destination.
  ///
  /// @param damaged receives each file that cannot be parsed
  public List<Follow> all(Consumer<Path> damaged) throws IOException {
    List<Follow> all = new ArrayList<>(folder.all(FollowFiles::decode, damaged));
    all.sort(Comparator.comparing(Follow::subject).thenComparing(Follow::destination));
    return all;
  }

  /// @throws IllegalArgumentException if the text is damaged
  public static Follow decode(String text) {
    Args args = Args.decode(text);
    return new Follow(
        args.text("subject"),
        args.text("to"),
        args.idOrNull("disk"),
        args.idOrNull("vm"),
        CreatorRights.decode(args.textOrNull("pools")));
  }
}
