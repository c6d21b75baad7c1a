// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.machine;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.Names;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.tree.Resolver;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// Joins this home's [VmConnection]s with the [VmRow]s of its pools (ADR 40).
///
/// A connection belongs to the rows that have its id; a name alone joins nothing. A new list of
/// disks is written to the connection first and removed from there once every pool has it, so a
/// crash or an offline pool only delays the rows.
///
/// Thread-safe and safe between processes.
public final class VmCatalog {
  private final Context context;
  private final VmConnections connections;
  private final VmRows rows;

  public VmCatalog(Context context) {
    this.context = context;
    this.connections = new VmConnections(context.config().home());
    this.rows = new VmRows(context);
  }

  VmRecord record(VmConnection vm) {
    UUID id = vm.id();
    if (id != null) {
      return rows.read(id, vm.pools());
    }
    return VmConnections.isDamaged(vm) ? unclaimed(vm.name()) : VmRecord.NONE;
  }

  /// The rows with this name that belong to no connection.
  private VmRecord unclaimed(String name) {
    return Problems.guard(this::unclaimed).stream()
        .filter(record -> Objects.requireNonNull(record.newest()).name().equals(name))
        .findFirst()
        .orElse(VmRecord.NONE);
  }

  private Collection<VmRecord> unclaimed() throws IOException {
    Map<UUID, VmRecord> records = rows.all();
    connections.all().forEach(vm -> records.remove(vm.id()));
    return records.values();
  }

  /// The VMs that the pools list and this home cannot reach, by name. If a name is taken, the start
  /// of the VM's id is appended. Removed VMs are included, and are the last to get a name.
  Map<String, VmRecord> unconnected() throws IOException {
    Map<String, VmConnection> own = new HashMap<>();
    connections.all().forEach(vm -> own.put(vm.name(), vm));

    Map<String, VmRecord> named = new TreeMap<>();
    for (VmRecord record :
        unclaimed().stream().sorted(Comparator.comparing(VmRecord::isRemoved)).toList()) {
      VmRow row = Objects.requireNonNull(record.newest());
      VmConnection same = own.get(row.name());
      if (same == null && !named.containsKey(row.name())) {
        named.put(row.name(), record);
      } else if (same == null || !VmConnections.isDamaged(same)) {
        named.put(Names.withSuffix(row.name(), "-" + row.id().toString().substring(0, 8)), record);
      }
    }
    return named;
  }

  VmRecord record(String name) throws IOException {
    Optional<VmConnection> vm = connections.find(name);
    return vm.isPresent() ? record(vm.get()) : unconnected().getOrDefault(name, VmRecord.NONE);
  }

  /// The permanent id of the VM that has this name here; empty until it has a disk in a pool.
  public Optional<UUID> id(String name) throws IOException {
    Optional<UUID> connected = connections.find(name).map(VmConnection::id);
    return connected.isPresent()
        ? connected
        : Optional.ofNullable(record(name).newest()).map(VmRow::id);
  }

  /// Assigns to a VM that is about to be registered the id that it had on another host. Idempotent.
  ///
  /// @return false if a VM here has that id, or if the name has another one
  public boolean reserveId(String name, UUID id) throws IOException {
    VmConnection vm = connections.find(name).orElse(VmConnection.named(name));
    if (vm.id() != null || name(id).isPresent() || rows.all().containsKey(id)) {
      return id.equals(vm.id());
    }
    connections.write(vm.withRows(id, List.of()));
    return true;
  }

  /// The name under which this home reaches a VM; empty if it does not.
  public Optional<String> name(UUID id) throws IOException {
    return connections.all().stream()
        .filter(vm -> id.equals(vm.id()))
        .map(VmConnection::name)
        .findFirst();
  }

  /// The names of the VMs that have an id and an address in this home.
  public Map<UUID, String> connected() throws IOException {
    Map<UUID, String> names = new HashMap<>();
    for (VmConnection vm : connections.all()) {
      if (vm.id() != null && vm.address() != null) {
        names.put(vm.id(), vm.name());
      }
    }
    return names;
  }

  /// The name under which a VM is listed here, connected or not; empty if it no longer exists.
  public Optional<String> listedName(UUID id) throws IOException {
    Optional<String> connected = name(id);
    return connected.isPresent()
        ? connected
        : unconnected().entrySet().stream()
            .filter(each -> id.equals(Objects.requireNonNull(each.getValue().newest()).id()))
            .map(Map.Entry::getKey)
            .findFirst();
  }

  /// Renames a connected VM. Renaming the connection commits it; after a crash before that, only
  /// other homes see the new name.
  public void rename(String name, String newName) throws IOException {
    if (connections.find(newName).isPresent() || isListedElsewhere(newName)) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "the name '" + newName + "' belongs to a VM, or to the schedule of a removed one",
          "Choose another name.");
    }
    VmRecord record = record(name);
    if (record.newest() != null) {
      rows.writeName(record, newName);
    }
    context.step("vm-record", "rename");
    connections.rename(name, newName);
  }

  private boolean isListedElsewhere(String name) throws IOException {
    VmRecord record = unconnected().get(name);
    return record != null && !record.isRemoved();
  }

  /// True if all pools of a VM are available and agree on its disks.
  boolean isComplete(String name) throws IOException {
    return unavailable(name) == null && record(name).incomplete().isEmpty();
  }

  /// The disks that a VM had when it was last reached, limited to the known pools.
  List<RecordedDisk> disks(VmConnection vm) {
    return vm.disks() != null ? vm.disks() : record(vm).disks();
  }

  /// The same by the VM's name; empty if there is no such VM.
  public List<RecordedDisk> disks(String name) throws IOException {
    Optional<VmConnection> vm = connections.find(name);
    return vm.isPresent() ? disks(vm.get()) : record(name).disks();
  }

  /// The disks that each connected VM had when it was last reached, by the VM's id.
  public Map<UUID, List<RecordedDisk>> recordedDisks() throws IOException {
    Map<UUID, List<RecordedDisk>> byVm = new HashMap<>();
    for (VmConnection vm : connections.all()) {
      UUID id = vm.id();
      if (id != null && vm.address() != null) {
        byVm.put(id, disks(vm));
      }
    }
    return byVm;
  }

  /// The names of the known pools of a VM's recorded disks.
  public List<String> pools(String name) throws IOException {
    if (!Names.isValid(name)) {
      return List.of();
    }
    return disks(name).stream()
        .flatMap(disk -> rows.poolsOf(List.of(disk)).orElse(List.of()).stream())
        .map(PoolRow::name)
        .distinct()
        .toList();
  }

  /// False if the caller sees only some pools, and the VM has no disk in them.
  public boolean isVisible(String name) throws IOException {
    if (!context.rows().isRestricted()) {
      return true;
    }
    List<RecordedDisk> disks = connections.find(name).map(vm -> disks(vm)).orElse(null);
    return disks == null
        || disks.stream().anyMatch(disk -> rows.poolsOf(List.of(disk)).isPresent());
  }

  /// Reads only the pool of the disk.
  boolean had(VmConnection vm, UUID disk) {
    UUID id = vm.id();
    if (id != null && vm.disks() == null) {
      return rows.has(id, disk);
    }
    return disks(vm).stream()
        .anyMatch(each -> disk.equals(each.id() == null ? idOf(each.address()) : each.id()));
  }

  private @Nullable UUID idOf(String address) {
    return new Resolver(context).idOf(address).orElse(null);
  }

  private List<RecordedDisk> resolve(List<String> addresses) {
    return addresses.stream().map(address -> new RecordedDisk(address, idOf(address))).toList();
  }

  /// Joins a new connection with the rows that have its disks. Call it before [#unavailable] or
  /// [#requirePools] for a VM that also has files outside the known pools: its rows show whether
  /// those may be disks of another pool.
  public void joinByDisks(String name, List<String> addresses) throws IOException {
    VmConnection vm = connections.find(name).orElse(null);
    if (vm != null && vm.id() == null) {
      VmConnection identified = identify(vm, resolve(addresses));
      if (!identified.pools().isEmpty()) {
        connections.write(identified.withDisks(null));
      }
    }
  }

  /// Records the disks that a VM has now. Writes nothing if they are unchanged.
  void recordDisks(VmConnection vm, List<String> addresses) throws IOException {
    List<RecordedDisk> disks = resolve(addresses);
    VmRecord record = record(vm);
    boolean current = vm.disks() == null && record.disks().equals(disks);
    if (current && (disks.isEmpty() ? vm.pools().isEmpty() : isPublished(vm, record))) {
      return;
    }

    VmConnection changed = vm.withDisks(disks);
    if (disks.isEmpty() && vm.schedule() == null) {
      changed = changed.withSchedule(record.schedule());
    }
    changed = vm.id() == null ? identify(changed, disks) : changed;
    if (!changed.equals(vm)) {
      connections.write(changed);
    }
    tryPublish(changed);
  }

  private static boolean isPublished(VmConnection vm, VmRecord record) {
    return vm.schedule() == null
        && record.isConverged()
        && !record.isRemoved()
        && record.missing().isEmpty()
        && Objects.equals(vm.identity(), Objects.requireNonNull(record.newest()).identity());
  }

  /// Gives a connection the id of the rows that describe the same VM, or else a new one. Two VMs
  /// may share a disk, so one common disk is not enough.
  private VmConnection identify(VmConnection vm, List<RecordedDisk> disks) throws IOException {
    Set<@Nullable UUID> claimed = new HashSet<>();
    connections.all().forEach(each -> claimed.add(each.id()));
    for (VmRow row : rows.having(disks)) {
      if (!claimed.contains(row.id())
          && (row.name().equals(vm.name())
              || (!row.removed() && row.layout().equals(VmRows.layout(disks)))
              || (row.identity() != null && row.identity().equals(vm.identity())))) {
        return vm.withRows(row.id(), row.pools());
      }
    }
    return disks.isEmpty() ? vm : vm.withRows(context.newId(), List.of());
  }

  /// Joins a new connection with the rows of its name, for a VM that cannot be queried for its
  /// disks. Returns false if there are none.
  public boolean joinByName(String name) throws IOException {
    VmConnection vm = connections.find(name).orElse(null);
    VmRow row = vm == null || vm.id() != null ? null : unclaimed(name).newest();
    if (vm == null || row == null) {
      return false;
    }
    connections.write(vm.withRows(row.id(), row.pools()).withDisks(null));
    return true;
  }

  /// Publishes the connections' pending changes to the pools, and repairs rows that disagree. A VM
  /// with an unavailable pool waits for the next call.
  ///
  /// @param pool only the VMs that have a pending disk in this pool; null for all
  public void converge(@Nullable String pool) throws IOException {
    for (VmConnection listed : connections.all()) {
      // Using one pool may migrate another, which calls this method too.
      VmConnection vm = connections.find(listed.name()).orElse(listed);
      List<RecordedDisk> pending = vm.disks();
      if (pool == null
          || (pending != null
              && pending.stream()
                  .anyMatch(disk -> disk.pool() == null || pool.equals(disk.pool())))) {
        converge(vm);
      }
    }
  }

  private void converge(VmConnection vm) throws IOException {
    List<RecordedDisk> pending = vm.disks();
    if (pending == null) {
      VmRecord record = record(vm);
      if (record.newest() != null
          && record.incomplete().isEmpty()
          && unavailable(record) == null
          && (vm.schedule() != null || !record.isConverged())) {
        tryPublish(vm.withDisks(record.disks()));
      }
      return;
    }
    if (vm.id() != null) {
      tryPublish(vm);
      return;
    }
    if (pending.isEmpty() || unavailable(vm) != null) {
      return;
    }

    // An earlier release wrote this file. If another home has migrated the same VM, its rows may
    // have changed since, and take precedence.
    VmConnection identified = identify(vm, pending);
    VmRecord existing = record(identified);
    if (existing.newest() != null) {
      identified =
          identified
              .withDisks(null)
              .withSchedule(existing.schedule() == null ? vm.schedule() : null);
    }
    connections.write(identified);
    converge(identified);
  }

  /// A pool that is full, offline or read-only must not block the VM, whose connection holds the
  /// change in the meantime.
  private void tryPublish(VmConnection vm) throws IOException {
    UUID id = vm.id();
    List<RecordedDisk> disks = Objects.requireNonNull(vm.disks());
    List<PoolRow> pools = rows.poolsOf(disks).orElse(null);
    if (id == null || pools == null || unavailable(vm) != null) {
      return;
    }

    List<VmRow.Pool> published;
    try {
      published = rows.writeDisks(id, vm, disks, pools);
    } catch (StoreException | BusyException | DamagedException e) {
      context.warn("other homes do not see the current disks of VM '" + vm.name() + "' yet", e);
      return;
    }

    context.step("vm-record", "confirm");
    VmConnection now = connections.find(vm.name()).orElse(null);
    if (now != null && id.equals(now.id()) && (now.disks() == null || disks.equals(now.disks()))) {
      boolean moved = !published.isEmpty() && Objects.equals(now.schedule(), vm.schedule());
      connections.write(
          now.withRows(id, published).withDisks(null).withSchedule(moved ? null : now.schedule()));
    }
  }

  /// The schedules of all VMs, by name.
  ///
  /// @param unreadable is called for each VM whose rows cannot be read
  public Map<String, String> schedules(BiConsumer<String, VarveException> unreadable)
      throws IOException {
    Map<String, String> schedules = new TreeMap<>();
    for (VmConnection vm : connections.all()) {
      try {
        String rule = schedule(vm);
        if (rule != null && isVisible(vm.name())) {
          schedules.put(vm.name(), rule);
        }
      } catch (VarveException e) {
        unreadable.accept(vm.name(), e);
      }
    }
    unconnected()
        .forEach((name, record) ->
            Optional.ofNullable(record.schedule()).ifPresent(rule -> schedules.put(name, rule)));
    return schedules;
  }

  private @Nullable String schedule(VmConnection vm) {
    return vm.schedule() != null ? vm.schedule() : record(vm).schedule();
  }

  public boolean hasSchedule(String name) throws IOException {
    Optional<VmConnection> vm = connections.find(name);
    return isVisible(name)
        && (vm.isPresent() ? schedule(vm.get()) : record(name).schedule()) != null;
  }

  /// Sets or removes the schedule of a VM in all its pools.
  public void setSchedule(String name, @Nullable String rule) throws IOException {
    VmConnection vm = connections.find(name).orElse(null);
    VmRecord record = record(name);
    if (record.newest() != null) {
      refuse(name, unavailable(record));
      rows.writeSchedule(record, rule);
    }
    if (vm == null) {
      return;
    }

    VmConnection changed = vm.withSchedule(record.newest() == null ? rule : null);
    if (rule == null && vm.address() == null) {
      forget(name);
    } else if (!changed.equals(vm)) {
      connections.write(changed);
    }
  }

  /// Stores the schedule of an earlier release in the home, from where [#converge] publishes it.
  public void importSchedule(String name, String rule) throws IOException {
    VmConnection vm = connections.find(name).orElse(VmConnection.named(name));
    if (schedule(vm) == null) {
      connections.write(
          (VmConnections.isDamaged(vm) ? VmConnection.named(name) : vm).withSchedule(rule));
    }
  }

  /// Deletes the connection of a VM that has moved to another host. Its rows are kept.
  public void disconnect(String name) throws IOException {
    connections.delete(name);
  }

  /// Deletes the rows of a VM with its schedule, and then its connection.
  public void forget(String name) throws IOException {
    VmRecord record = record(name);
    VmRow row = record.newest();
    if (row != null) {
      rows.delete(row.id(), name, record.rows().keySet());
    }
    connections.delete(name);
  }

  /// Why a recorded pool of this VM cannot be used; null if all can.
  public @Nullable VarveException unavailable(String name) throws IOException {
    Optional<VmConnection> vm = connections.find(name);
    return vm.isPresent() ? unavailable(vm.get()) : unavailable(record(name));
  }

  private @Nullable VarveException unavailable(VmConnection vm) {
    List<RecordedDisk> pending = vm.disks();
    if (pending == null) {
      return unavailable(record(vm));
    }

    List<PoolRow> pools = new ArrayList<>();
    for (String name : pending.stream().map(RecordedDisk::pool).filter(Objects::nonNull).toList()) {
      PoolRow pool = context.read(tx -> tx.pool(name)).orElse(null);
      if (pool == null) {
        return missing(name);
      }
      pools.add(pool);
    }
    return offline(pools);
  }

  private @Nullable VarveException unavailable(VmRecord record) {
    return record.missing().isEmpty()
        ? offline(record.pools())
        : missing(record.missing().getFirst());
  }

  private VarveException missing(String pool) {
    return context.rows().isRestricted()
        ? new NotFoundException(
            ProblemCode.POOL_NOT_FOUND,
            "the caller has no access to one of its pools",
            "Use a token that includes all pools of the VM.")
        : Resolver.noPool(pool);
  }

  private @Nullable VarveException offline(List<PoolRow> pools) {
    try {
      for (PoolRow pool : pools) {
        context.rows().requireResponding(new PoolSite(pool));
        new PoolSite(pool).requirePresent();
      }
      return null;
    } catch (IOException | VarveException e) {
      return Problems.of(e);
    }
  }

  /// Refuses an operation on a whole VM if one of its recorded pools is missing, hidden or offline.
  public void requirePools(String name) throws IOException {
    refuse(name, unavailable(name));
  }

  private static void refuse(String name, @Nullable VarveException why) {
    if (why instanceof StoreException) {
      throw new StoreException(why.code(), needs(name, why), why.cure(), why);
    }
    if (why != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          needs(name, why),
          "%s If the VM no longer uses that pool: varve vm remove %s, then add it again."
              .formatted(why.cure(), name),
          why);
    }
  }

  private static String needs(String name, VarveException why) {
    return "VM '%s' has a disk in a pool that is not available: %s".formatted(name, why.reason());
  }

  /// Like [#requirePools], for an operation that relies on the recorded disks.
  public void requireComplete(String name) throws IOException {
    requirePools(name);
    boolean pending = connections.find(name).filter(vm -> vm.disks() != null).isPresent();
    List<PoolRow> incomplete = pending ? List.of() : record(name).incomplete();
    if (!incomplete.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the record of VM '%s' in pool '%s' is missing or outdated, so its disks are not known"
              .formatted(name, incomplete.getFirst().name()),
          "Run 'varve upkeep' in the home that last changed the VM. Or start the VM and repeat the"
              + " command, so that Varve can query its disks.");
    }
  }
}
