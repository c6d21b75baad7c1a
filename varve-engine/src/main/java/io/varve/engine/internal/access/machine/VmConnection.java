// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.view.Mirrors;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The part of a VM's record that is stored in the home: values that a pool must not be trusted
/// with, and changes that have not been written to the rows yet.
///
/// @param address see [io.varve.engine.vm.VmLink]; null for one of the [RemovedVms] whose rows do
///   not record that
/// @param id of the VM's rows; null until the VM has a disk in a pool
/// @param identity see [io.varve.engine.vm.VmIdentity]
/// @param pools the pools that store its rows
/// @param disks a new list of disks that has not reached all pools; null if the rows are current
/// @param schedule a schedule that is not stored in the rows, for example because the VM has no
///   rows
/// @param mirrors null unless its disks stay outside the pools
/// @param detached the ids of protected disks that have left the VM, until the user accepts that
/// @param follows the VM had its domain's name when that was renamed, so its name is not a label
/// @param directBitmaps [Mirrors.Settings#bitmaps] of the direct backups that it had before its
///   adoption; null if it had none
record VmConnection(
    String name,
    @Nullable String address,
    @Nullable UUID id,
    @Nullable String identity,
    List<VmRow.Pool> pools,
    @Nullable List<RecordedDisk> disks,
    @Nullable String schedule,
    Mirrors.@Nullable Settings mirrors,
    List<UUID> detached,
    boolean follows,
    @Nullable Boolean directBitmaps) {
  private static final String NO_ID = "-";

  static VmConnection named(String name) {
    return new VmConnection(
        name, null, null, null, List.of(), null, null, null, List.of(), false, null);
  }

  VmConnection withAddress(@Nullable String changed, @Nullable String newIdentity) {
    return new VmConnection(
        name,
        changed,
        id,
        newIdentity,
        pools,
        disks,
        schedule,
        mirrors,
        detached,
        follows,
        directBitmaps);
  }

  VmConnection withRows(UUID rows, List<VmRow.Pool> in) {
    return new VmConnection(
        name,
        address,
        rows,
        identity,
        in,
        disks,
        schedule,
        mirrors,
        detached,
        follows,
        directBitmaps);
  }

  VmConnection withDisks(@Nullable List<RecordedDisk> changed) {
    return new VmConnection(
        name,
        address,
        id,
        identity,
        pools,
        changed,
        schedule,
        mirrors,
        detached,
        follows,
        directBitmaps);
  }

  VmConnection withSchedule(@Nullable String changed) {
    return new VmConnection(
        name,
        address,
        id,
        identity,
        pools,
        disks,
        changed,
        mirrors,
        detached,
        follows,
        directBitmaps);
  }

  VmConnection withMirrors(Mirrors.@Nullable Settings changed) {
    return new VmConnection(
        name,
        address,
        id,
        identity,
        pools,
        disks,
        schedule,
        changed,
        detached,
        follows,
        directBitmaps);
  }

  VmConnection withDetached(List<UUID> changed) {
    return new VmConnection(
        name,
        address,
        id,
        identity,
        pools,
        disks,
        schedule,
        mirrors,
        changed,
        follows,
        directBitmaps);
  }

  VmConnection withDirectBitmaps(@Nullable Boolean changed) {
    return new VmConnection(
        name, address, id, identity, pools, disks, schedule, mirrors, detached, follows, changed);
  }

  VmConnection following() {
    return new VmConnection(
        name,
        address,
        id,
        identity,
        pools,
        disks,
        schedule,
        mirrors,
        detached,
        true,
        directBitmaps);
  }

  String encode() {
    Args args =
        new Args()
            .with("address", address)
            .with("removed", address == null ? true : null)
            .with("id", id)
            .with("uuid", identity)
            .with("follows", follows ? true : null)
            .with("direct-bitmaps", directBitmaps)
            .withList("pools", pools.stream().map(pool -> pool.id() + ":" + pool.name()).toList())
            .with("schedule", schedule);
    if (disks != null) {
      args.withList("disks", disks.stream().map(RecordedDisk::address).toList())
          .withList("ids", disks.stream().map(disk -> Objects.toString(disk.id(), NO_ID)).toList());
    }
    if (!detached.isEmpty()) {
      args.withList("detached", detached.stream().map(UUID::toString).toList());
    }
    if (mirrors != null) {
      args.with("mirror-pool", mirrors.pool())
          .withList(
              "mirror-exclude", mirrors.exclude().stream().map(Mirrors.Exclusion::device).toList())
          .withList(
              "mirror-exclude-sources",
              mirrors.exclude().stream().map(VmConnection::source).toList())
          .with("mirror-bitmaps", mirrors.bitmaps())
          .with("mirror-plain", mirrors.plain())
          .with("mirror-direct", mirrors.direct() ? true : null);
    }
    return args.encode();
  }

  /// @throws IllegalArgumentException or [IllegalStateException] if the text is damaged
  static VmConnection decode(String name, Args args) {
    List<VmRow.Pool> pools = new ArrayList<>();
    for (String pool : list(args, "pools")) {
      int colon = Math.max(0, pool.indexOf(':'));
      pools.add(
          new VmRow.Pool(UUID.fromString(pool.substring(0, colon)), pool.substring(colon + 1)));
    }

    List<RecordedDisk> disks = new ArrayList<>();
    List<String> ids = list(args, "ids");
    for (String disk : list(args, "disks")) {
      String id = disks.size() < ids.size() ? ids.get(disks.size()) : NO_ID;
      disks.add(new RecordedDisk(disk, id.equals(NO_ID) ? null : UUID.fromString(id)));
    }

    return new VmConnection(
        name,
        args.flag("removed") ? null : args.text("address"),
        args.idOrNull("id"),
        args.textOrNull("uuid"),
        pools,
        args.textOrNull("disks") == null ? null : disks,
        args.textOrNull("schedule"),
        args.textOrNull("mirror-pool") == null
            ? null
            : new Mirrors.Settings(
                args.text("mirror-pool"),
                exclusions(args),
                args.flag("mirror-bitmaps"),
                args.flag("mirror-plain"),
                args.flag("mirror-direct")),
        list(args, "detached").stream().map(UUID::fromString).toList(),
        args.flag("follows"),
        args.textOrNull("direct-bitmaps") == null ? null : args.flag("direct-bitmaps"));
  }

  /// A source may contain the separator of a list.
  private static String source(Mirrors.Exclusion exclusion) {
    String source = exclusion.source();
    return source == null ? NO_ID : URLEncoder.encode(source, StandardCharsets.UTF_8);
  }

  private static List<Mirrors.Exclusion> exclusions(Args args) {
    List<String> sources = list(args, "mirror-exclude-sources");
    List<Mirrors.Exclusion> all = new ArrayList<>();
    for (String device : list(args, "mirror-exclude")) {
      String source = all.size() < sources.size() ? sources.get(all.size()) : NO_ID;
      all.add(
          new Mirrors.Exclusion(
              device,
              source.equals(NO_ID) ? null : URLDecoder.decode(source, StandardCharsets.UTF_8)));
    }
    return all;
  }

  private static List<String> list(Args args, String key) {
    return args.textOrNull(key) == null ? List.of() : args.list(key);
  }
}
