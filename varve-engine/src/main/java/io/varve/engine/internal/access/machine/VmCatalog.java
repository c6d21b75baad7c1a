// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.text.Names;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The registered VMs: this home's [VmConnection]s, joined with the [VmRow]s of its pools (ADR 40).
/// A connection belongs to the rows that have its id; a name alone joins nothing. Listing the
/// connected VMs reads no pool.
///
/// Thread-safe and safe between processes.
public final class VmCatalog {
  private final Context context;
  private final VmConnections connections;
  private final VmRows rows;

  public VmCatalog(Context context) {
    this.context = context;
    this.connections = new VmConnections(context);
    this.rows = new VmRows(context);
  }

  public VmPaths paths() {
    return new VmPaths(connections);
  }

  public VmPublisher publisher() {
    return new VmPublisher(context, this, connections, rows);
  }

  /// The connected VMs, by name.
  public List<RegisteredVm> all() throws IOException {
    return connections.all().stream().flatMap(vm -> entry(vm).stream()).toList();
  }

  /// Like [#all], as this command first read them.
  List<RegisteredVm> cached() throws IOException {
    return connections.cached().stream().flatMap(vm -> entry(vm).stream()).toList();
  }

  /// The connected VMs that had one of these disks when they were last reached. Reads only the
  /// pools of the disks. No VM opens a mirror, so mirrors have none.
  public List<RegisteredVm> having(Collection<UUID> disks) throws IOException {
    List<VmConnection> all = disks.isEmpty() ? List.of() : connections.cached();
    Set<UUID> listed = all.isEmpty() ? Set.of() : rows.listing(disks);
    return all.stream()
        .filter(vm -> vm.mirrors() == null)
        .filter(vm ->
            vm.id() != null && vm.disks() == null
                ? listed.contains(vm.id())
                : disks.stream().anyMatch(disk -> had(vm, disk)))
        .flatMap(vm -> entry(vm).stream())
        .toList();
  }

  /// The VMs that the caller may see, connected or not, by name.
  public List<RegisteredVm> listed() throws IOException {
    List<RegisteredVm> entries = new ArrayList<>();
    for (RegisteredVm entry : all()) {
      if (isVisible(entry.name())) {
        entries.add(entry);
      }
    }
    unconnected()
        .forEach((name, record) -> {
          if (!record.isRemoved()) {
            entries.add(new RegisteredVm(name, "", null, null, record::disks));
          }
        });
    entries.sort(Comparator.comparing(RegisteredVm::name));
    return entries;
  }

  private Optional<RegisteredVm> entry(VmConnection vm) {
    return Optional.ofNullable(vm.address())
        .map(address ->
            new RegisteredVm(
                vm.name(), address, vm.identity(), vm.id(), () -> disks(vm), vm.mirrors()));
  }

  /// Finds a connected VM. `varve serve` is found by its address.
  public Optional<RegisteredVm> find(String name) throws IOException {
    if (ServerAddress.is(name)) {
      return Optional.of(new RegisteredVm(name, name));
    }
    return connections.find(name).flatMap(this::entry);
  }

  /// Finds one of the [#listed] VMs. Requests that name a VM call it first. An address is not a
  /// name here.
  ///
  /// @throws NotFoundException if there is none
  public RegisteredVm requireListed(String name) throws IOException {
    return findListed(name).orElseThrow(() -> notFound(name));
  }

  /// Finds one of the [#listed] VMs. If it is connected, no other is read.
  public Optional<RegisteredVm> findListed(String name) throws IOException {
    Optional<RegisteredVm> connected = connections.find(name).flatMap(this::entry);
    if (connected.isPresent() && isVisible(name)) {
      return connected;
    }
    return listed().stream().filter(entry -> entry.name().equals(name)).findFirst();
  }

  /// Finds a connected VM, regardless of the caller's pool restrictions.
  ///
  /// @throws RefusedException if a pool lists the VM, but this home has no connection to it
  public RegisteredVm require(String name) throws IOException {
    Optional<RegisteredVm> connected = find(name);
    RegisteredVm entry = connected.isPresent() ? connected.get() : requireListed(name);
    if (entry.address().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '" + name + "' was registered from another home",
          connectHint(name)
              + " If this host was reinstalled, restore all of its VMs instead: varve vm restore"
              + " SOURCE --all --pool POOL");
    }
    return entry;
  }

  /// The command that connects a VM of another home.
  public static String connectHint(String name) {
    return "Connect it here: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET.".formatted(name);
  }

  private static NotFoundException notFound(String name) {
    return new NotFoundException(
        ProblemCode.VM_NOT_FOUND,
        "there is no VM '" + name + "'",
        "List the VMs and libvirt domains with 'varve vm list'. To register a plain QEMU: varve vm"
            + " add NAME --qmp SOCKET");
  }

  private VmConnection connection(String name) throws IOException {
    return connections.find(name).orElseThrow(() -> notFound(name));
  }

  /// Adds a connection. It joins the VM's rows when its disks are recorded.
  public void add(RegisteredVm entry) throws IOException {
    VmConnection old = connections.find(entry.name()).orElse(null);
    if (old != null && (old.address() == null || VmConnections.isDamaged(old))) {
      // The rows of a removed VM go to the VM that has its disks, not to one that has its name.
      boolean inRows = !old.pools().isEmpty() && old.schedule() == null && isComplete(old.name());
      if (inRows && old.address() == null) {
        new RemovedVms(context).markRows(old.name());
      }
      connections.write(
          (inRows ? VmConnection.named(old.name()).withDetached(old.detached()) : old)
              .withAddress(entry.address(), null));
      return;
    }

    try {
      connections.create(VmConnection.named(entry.name()).withAddress(entry.address(), null));
      // An interrupted rename may have left the path lists of another VM.
      connections.deletePaths(entry.name());
    } catch (FileAlreadyExistsException _) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "a VM '" + entry.name() + "' is already registered",
          "Choose another name, or remove that one first: varve vm remove " + entry.name() + ".");
    }
  }

  /// Changes the address of a VM.
  void setAddress(RegisteredVm entry, String address) throws IOException {
    connections.write(connection(entry.name()).withAddress(address, entry.id()));
  }

  /// Records the identity of a VM, and the address of its guest under its current name.
  void identify(String name, String id, String guestAddress) throws IOException {
    RegisteredVm before = require(name);
    GuestAddress served = GuestAddress.parse(before.address());
    String address =
        served == null ? guestAddress : new GuestAddress(served.server(), guestAddress).toString();
    VmConnection changed = connection(name).withAddress(address, id);
    boolean renamed = !guestAddress.equals(before.guestAddress());
    connections.write(renamed && DomainName.isUsedBy(before) ? changed.following() : changed);
  }

  /// True if a connected VM had this disk when it was last reached.
  public boolean had(RegisteredVm vm, UUID disk) {
    return Problems.guard(() -> connections.find(vm.name()))
        .filter(connection -> had(connection, disk))
        .isPresent();
  }

  /// See [io.varve.engine.view.Mirrors#bitmapsBeforeAdoption].
  public Optional<Boolean> bitmapsBeforeAdoption(String name) throws IOException {
    return connections.find(name).map(VmConnection::directBitmaps);
  }

  /// [DiskPlacement#ADOPTED] for a VM that is not registered.
  public DiskPlacement placement(String name) throws IOException {
    return DiskPlacement.of(find(name).map(RegisteredVm::mirrors).orElse(null));
  }

  /// Records which disks a VM has now.
  public void recordDisks(String name, List<String> disks) throws IOException {
    publisher().recordDisks(connection(name), disks);
  }

  /// Adds a clone that the user starts manually, with a provisional address until [#move].
  ///
  /// @param files that were created for it
  public void expect(RegisteredVm clone, List<VmFile> files) throws IOException {
    add(clone);
    paths().expect(clone.name(), files);
  }

  /// Records the real address of an expected clone.
  public void move(RegisteredVm clone) throws IOException {
    connections.write(connection(clone.name()).withAddress(clone.address(), null));
    paths().clearExpected(clone.name());
  }

  VmRecord record(VmConnection vm) {
    UUID id = vm.id();
    if (id != null) {
      return rows.read(id, vm.pools());
    }
    return VmConnections.isDamaged(vm) ? unclaimed(vm.name()) : VmRecord.NONE;
  }

  /// The rows with this name that belong to no connection.
  VmRecord unclaimed(String name) {
    return Problems.guard(this::unclaimed).stream()
        .filter(record -> Objects.requireNonNull(record.newest()).name().equals(name))
        .findFirst()
        .orElse(VmRecord.NONE);
  }

  private Collection<VmRecord> unclaimed() throws IOException {
    return rows.all(
            connections.all().stream()
                .map(VmConnection::id)
                .filter(Objects::nonNull)
                .collect(Collectors.toSet()))
        .values();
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
    for (VmConnection vm : connections.cached()) {
      if (id.equals(vm.id())
          && connections.find(vm.name()).filter(now -> id.equals(now.id())).isPresent()) {
        return Optional.of(vm.name());
      }
    }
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

  @Nullable UUID idOf(String address) {
    return new Resolver(context).idOf(address).orElse(null);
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
    return isVisible(name) && schedule(name).isPresent();
  }

  public Optional<String> schedule(String name) throws IOException {
    Optional<VmConnection> vm = connections.find(name);
    return Optional.ofNullable(vm.isPresent() ? schedule(vm.get()) : record(name).schedule());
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

  /// Stores the schedule of an earlier release in the home, from where [VmPublisher] publishes it.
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

  /// The names of a VM's pools that this home does not have, or whose directory is gone or empty.
  public List<String> lostPools(String name) throws IOException {
    List<RecordedDisk> pending = connections.find(name).map(VmConnection::disks).orElse(null);
    List<String> lost = new ArrayList<>(pending == null ? record(name).missing() : List.of());
    for (String pool :
        disks(name).stream().map(RecordedDisk::pool).filter(Objects::nonNull).distinct().toList()) {
      if (context
          .read(tx -> tx.pool(pool))
          .map(PoolDirectory::new)
          .map(PoolDirectory::isAbsent)
          .orElse(true)) {
        lost.add(pool);
      }
    }
    return lost;
  }

  /// Why a recorded pool of this VM cannot be used; null if all can.
  public @Nullable VarveException unavailable(String name) throws IOException {
    Optional<VmConnection> vm = connections.find(name);
    return vm.isPresent() ? unavailable(vm.get()) : unavailable(record(name));
  }

  @Nullable VarveException unavailable(VmConnection vm) {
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

  @Nullable VarveException unavailable(VmRecord record) {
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
        context.rows().requireResponding(new PoolDirectory(pool));
        new PoolDirectory(pool).requirePresent();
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
