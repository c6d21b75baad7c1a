// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.machine;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.journal.Args;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The VMs that this home can reach, and their addresses. A VM is queried for its disks each time,
/// and the result is recorded in the [VmCatalog] for use while it is unreachable.
///
/// Thread-safe and safe between processes. Listing the connected VMs reads no pool.
public final class VmRegistry {
  private static final String DAMAGED = VmConnections.DAMAGED;
  private static final String EXPECTED = "expected";

  private final VmConnections connections;
  private final VmCatalog catalog;
  private final RemovedVms removed;

  /// A registered VM.
  ///
  /// @param address `scheme:where`, see [io.varve.engine.vm.VmLink]; empty if this home has no
  ///   connection to it
  /// @param id see [io.varve.engine.vm.VmIdentity]; null until the VM has been reached, and for
  ///   kinds of VM that have none
  /// @param disks reads [#recordedDisks] from the VM's pools
  public record Entry(
      String name, String address, @Nullable String id, Supplier<List<RecordedDisk>> disks) {
    public Entry(String name, String address) {
      this(name, address, null, List::of);
    }

    /// The disks that it had when it was last reached.
    public List<RecordedDisk> recordedDisks() {
      return disks.get();
    }

    /// The VM's address in its hypervisor, even if Varve serves its disks.
    public String guestAddress() {
      GuestAddress served = GuestAddress.parse(address);
      return served == null ? address : served.guest();
    }

    /// True if requests for its disks go to a server.
    public boolean isServed() {
      return ServerAddress.is(address);
    }

    /// False if it is registered only by the disks that a server has open for it.
    public boolean hasHypervisor() {
      return !ServerAddress.is(guestAddress());
    }

    /// True if its hypervisor stores a definition that names its disks.
    public boolean hasDefinition() {
      return VmLinks.storesDefinitions(guestAddress());
    }

    /// True if its file is empty or malformed. Such a VM is listed as unreachable, and can be
    /// removed or added again; other VMs are not affected.
    public boolean isDamaged() {
      return address.startsWith(DAMAGED);
    }

    public void requireIntact() throws VmException {
      if (isDamaged()) {
        throw new VmException(
            "the record of VM '%s' is empty or damaged: %s"
                .formatted(name, address.substring(DAMAGED.length())),
            ("Register it again: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET. Or remove the"
                    + " record: varve vm remove %s.")
                .formatted(name, name));
      }
    }
  }

  public VmRegistry(Context context) {
    this.connections = new VmConnections(context.config().home());
    this.catalog = new VmCatalog(context);
    this.removed = new RemovedVms(context);
  }

  public VmCatalog catalog() {
    return catalog;
  }

  /// The connected VMs, by name.
  public List<Entry> all() throws IOException {
    return connections.all().stream().flatMap(vm -> entry(vm).stream()).toList();
  }

  /// The VMs that the caller may see, connected or not, by name.
  public List<Entry> listed() throws IOException {
    List<Entry> entries = new ArrayList<>();
    for (Entry entry : all()) {
      if (catalog.isVisible(entry.name())) {
        entries.add(entry);
      }
    }
    catalog
        .unconnected()
        .forEach((name, record) -> {
          if (!record.isRemoved()) {
            entries.add(new Entry(name, "", null, record::disks));
          }
        });
    entries.sort(Comparator.comparing(Entry::name));
    return entries;
  }

  private Optional<Entry> entry(VmConnection vm) {
    return Optional.ofNullable(vm.address())
        .map(address -> new Entry(vm.name(), address, vm.identity(), () -> catalog.disks(vm)));
  }

  /// Finds a connected VM. `varve serve` is found by its address.
  public Optional<Entry> find(String name) throws IOException {
    if (ServerAddress.is(name)) {
      return Optional.of(new Entry(name, name));
    }
    return connections.find(name).flatMap(this::entry);
  }

  /// Finds one of the [#listed] VMs. Requests that name a VM call it first. An address is not a
  /// name here.
  ///
  /// @throws NotFoundException if there is none
  public Entry requireListed(String name) throws IOException {
    Optional<Entry> connected = connections.find(name).flatMap(this::entry);
    if (connected.isPresent() && catalog.isVisible(name)) {
      return connected.get();
    }
    return listed().stream()
        .filter(entry -> entry.name().equals(name))
        .findFirst()
        .orElseThrow(() -> notFound(name));
  }

  /// Finds a connected VM, regardless of the caller's pool restrictions.
  ///
  /// @throws RefusedException if a pool lists the VM, but this home has no connection to it
  public Entry require(String name) throws IOException {
    Optional<Entry> connected = find(name);
    Entry entry = connected.isPresent() ? connected.get() : requireListed(name);
    if (entry.address().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '" + name + "' was registered from another home",
          connectHint(name));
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
        "List the VMs, or register it: varve vm add NAME --qmp SOCKET, or --libvirt DOMAIN.");
  }

  private VmConnection connection(String name) throws IOException {
    return connections.find(name).orElseThrow(() -> notFound(name));
  }

  /// Adds a connection. It joins the VM's rows when its disks are recorded.
  public void add(Entry entry) throws IOException {
    VmConnection old = connections.find(entry.name()).orElse(null);
    if (old != null && (old.address() == null || VmConnections.isDamaged(old))) {
      // The rows of a removed VM go to the VM that has its disks, not to one that has its name.
      boolean inRows =
          !old.pools().isEmpty() && old.schedule() == null && catalog.isComplete(old.name());
      if (inRows && old.address() == null) {
        removed.markRows(old.name());
      }
      connections.write(
          (inRows ? VmConnection.named(old.name()) : old).withAddress(entry.address(), null));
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

  /// Adds a clone that the user starts manually, with a provisional address until [#move].
  ///
  /// @param files that were created for it
  public void expect(Entry clone, List<VmFile> files) throws IOException {
    Args args = new Args().with(EXPECTED, true).with("files", files.size());
    for (int i = 0; i < files.size(); i++) {
      args.with("file-" + i, files.get(i).file());
    }
    add(clone);
    AtomicFile.of(connections.clone(clone.name())).write(args.encode());
    recordFiles(clone.name(), files);
  }

  /// True for a clone whose address is still provisional.
  public boolean isExpected(String name) throws IOException {
    return VmConnections.readOrEmpty(connections.clone(name)).flag(EXPECTED);
  }

  /// Records the real address of an expected clone.
  public void move(Entry clone) throws IOException {
    connections.write(connection(clone.name()).withAddress(clone.address(), null));
    Path file = connections.clone(clone.name());
    AtomicFile.of(file).write(VmConnections.readOrEmpty(file).with(EXPECTED, false).encode());
  }

  /// The files besides its disks that were created for a clone that the user starts manually.
  public List<Path> createdFiles(String name) throws IOException {
    Args args = VmConnections.readOrEmpty(connections.clone(name));
    List<Path> files = new ArrayList<>();
    for (int i = 0; args.textOrNull("file-" + i) != null; i++) {
      files.add(Path.of(args.text("file-" + i)));
    }
    return files;
  }

  /// Changes the address of a VM.
  void setAddress(Entry entry, String address) throws IOException {
    connections.write(connection(entry.name()).withAddress(address, entry.id()));
  }

  /// Records the identity of a VM, and the address of its guest under its current name.
  void identify(String name, String id, String guestAddress) throws IOException {
    GuestAddress served = GuestAddress.parse(require(name).address());
    String address =
        served == null ? guestAddress : new GuestAddress(served.server(), guestAddress).toString();
    connections.write(connection(name).withAddress(address, id));
  }

  /// True if a connected VM had this disk when it was last reached.
  public boolean had(Entry vm, UUID disk) {
    return Problems.guard(() -> connections.find(vm.name()))
        .filter(connection -> catalog.had(connection, disk))
        .isPresent();
  }

  /// Records which disks a VM has now.
  public void recordDisks(String name, List<String> disks) throws IOException {
    catalog.recordDisks(connection(name), disks);
  }

  /// Records the paths of a VM's state files. A revert writes to these paths, so they are never
  /// taken from a pool.
  public void recordFiles(String name, List<VmFile> files) throws IOException {
    Args args = new Args();
    files.forEach(file -> args.with(file.name(), file.file()));
    Path list = connections.ownFiles(name);
    if (!VmConnections.readOrEmpty(list).encode().equals(args.encode())) {
      AtomicFile.of(list).write(args.encode());
    }
  }

  /// Like [#recordFiles], and keeps the paths of other files. A VM that is off may have lost them.
  public void addFiles(String name, List<VmFile> files) throws IOException {
    Map<String, VmFile> all = new TreeMap<>();
    Stream.concat(recordedFiles(name).stream(), files.stream())
        .forEach(file -> all.put(file.name(), file));
    recordFiles(name, List.copyOf(all.values()));
  }

  /// The state files that a VM had when they were last recorded.
  public List<VmFile> recordedFiles(String name) throws IOException {
    Args args = VmConnections.readOrEmpty(connections.ownFiles(name));
    return args.keys().stream().map(key -> new VmFile(key, Path.of(args.text(key)))).toList();
  }

  /// The recorded path of one of a VM's state files; empty if it was never recorded.
  public Optional<Path> filePath(String name, String file) throws IOException {
    return Optional.ofNullable(
            VmConnections.readOrEmpty(connections.ownFiles(name)).textOrNull(file))
        .map(Path::of);
  }
}
