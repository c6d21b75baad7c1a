// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.Comparison;
import io.varve.engine.vm.DefinedVm;
import io.varve.engine.vm.DiskClient;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmLink;
import io.varve.engine.vm.VmLink.StoragePool;
import io.varve.engine.vm.VmNetwork;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/// Reaches domains of libvirt: `libvirt:shop`, or `libvirt:qemu:///session#shop` for another
/// libvirt than the system's ([DomainAddress]).
public final class LibvirtLink implements VmLink {
  /// Long enough to look at the other VMs of a daemon that hangs.
  private static final long RECENT = Duration.ofSeconds(10).toNanos();

  private final Daemon.Patience patience;
  private final long oldest;
  private final IdleConnections idle = new IdleConnections();

  /// When a daemon was last given up, by URI.
  private final Map<String, Long> hung = new ConcurrentHashMap<>();

  public LibvirtLink() {
    this(Daemon.Patience.USUAL);
  }

  LibvirtLink(Daemon.Patience patience) {
    this(patience, LibvirtVersion.OLDEST);
  }

  /// @param oldest daemons of earlier versions are refused
  LibvirtLink(Daemon.Patience patience, long oldest) {
    this.patience = patience;
    this.oldest = oldest;
  }

  @Override
  public String scheme() {
    return "libvirt";
  }

  @Override
  public RunningVm connect(String where) throws VmException {
    DomainAddress address = DomainAddress.parse(where);
    Daemon daemon = daemon(address);
    try {
      return begin(
          daemon,
          connection -> {
            LibvirtDomain domain = lookUp(connection, address);
            return new LibvirtVm(
                new Domain(domain.name(), address.uri(), connection, domain), daemon, idle);
          });
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.NO_DOMAIN) {
        throw new VmGoneException(
            "libvirt has no domain '" + address.domain() + "' at " + address.uri(), e);
      }
      throw new VmException("cannot reach '" + where + "': " + e.getMessage(), Refusal.cure(e), e);
    }
  }

  /// A request that changes nothing. If it succeeds, it takes over the connection.
  private interface Query<T> {
    T run(LibvirtConnection connection) throws LibvirtException;
  }

  /// Runs a query on the idle connection. If there is none, or the daemon has closed it, as in a
  /// restart, the query runs on a new one.
  private <T> T begin(Daemon daemon, Query<T> query) throws VmException, LibvirtException {
    LibvirtConnection reused = idle.take(daemon.uri());
    if (reused != null) {
      try {
        return run(daemon, reused, query);
      } catch (LibvirtException e) {
        if (e.code() == LibvirtException.NO_DOMAIN) {
          throw e;
        }
      }
    }
    return run(daemon, open(daemon), query);
  }

  private <T> T run(Daemon daemon, LibvirtConnection connection, Query<T> query)
      throws VmException, LibvirtException {
    try {
      return daemon.answer(() -> query.run(connection));
    } catch (NoAnswerException e) {
      throw recordHang(daemon, e);
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.NO_DOMAIN) {
        idle.add(daemon.uri(), connection);
      } else {
        IdleConnections.close(connection);
      }
      throw e;
    }
  }

  private NoAnswerException recordHang(Daemon daemon, NoAnswerException e) {
    // An interrupt says nothing about the daemon, and must not fail the calls of other threads.
    if (!Thread.currentThread().isInterrupted()) {
      hung.put(daemon.uri(), System.nanoTime());
    }
    return e;
  }

  @Override
  public void closeIdle() {
    idle.closeAll();
  }

  static LibvirtDomain lookUp(LibvirtConnection connection, DomainAddress address)
      throws LibvirtException {
    if (address.isUuid()) {
      try {
        return connection.domainByUuid(address.domain());
      } catch (LibvirtException e) {
        // A domain's name may have the form of a UUID too.
        if (e.code() != LibvirtException.NO_DOMAIN) {
          throw e;
        }
      }
    }
    return connection.domain(address.domain());
  }

  @Override
  public boolean storesDefinitions() {
    return true;
  }

  @Override
  public Optional<String> defaultConnection(Map<String, String> environment) throws IOException {
    return DefaultUri.of(environment);
  }

  @Override
  public List<VmIdentity> identities(String where) throws VmException {
    return list(where, "domains", LibvirtConnection::domainNames).entrySet().stream()
        .map(each -> new VmIdentity(each.getKey(), each.getValue()))
        .toList();
  }

  @Override
  public List<DefinedVm> definedVms(String where, Predicate<String> ids) throws VmException {
    String uri = DomainAddress.parse(where).uri();
    return list(
        where, "domains", connection -> new DaemonInventory(uri, connection).definedVms(ids));
  }

  @Override
  public List<StoragePool> storagePools(String where) throws VmException {
    String uri = DomainAddress.parse(where).uri();
    return list(
        where, "storage pools", connection -> new DaemonInventory(uri, connection).storagePools());
  }

  @Override
  public Optional<VmNetwork.Fault> networkFault(String where, VmNetwork network)
      throws VmException {
    String uri = DomainAddress.parse(where).uri();
    return list(where, "networks", connection -> new HostNetworks(uri, connection).fault(network));
  }

  @Override
  public List<Network> networks(String where, List<String> names) throws VmException {
    String uri = DomainAddress.parse(where).uri();
    return list(where, "networks", connection -> new StoredNetworks(uri, connection).read(names));
  }

  @Override
  public Optional<Path> refuseStartOn(
      String where, VmIdentity identity, String vm, List<Path> files, List<Instant> originals)
      throws VmException {
    String uri = DomainAddress.parse(where).uri();
    if (!InstalledHook.exists(uri)) {
      return Optional.empty();
    }
    StateFolders folders =
        list(where, "directories", connection -> StateFolders.of(uri, connection));
    return Optional.of(new StartRecord(uri, folders, identity).write(vm, files, originals));
  }

  @Override
  public Comparison restoreNetwork(String where, Network network, boolean trusted, boolean dryRun)
      throws VmException {
    return setUp(
        where,
        "network '%s'".formatted(network.name()),
        "Create it yourself, or use another one with --network %s=NEW.".formatted(network.name()),
        (uri, connection) -> new StoredNetworks(uri, connection).restore(network, trusted, dryRun));
  }

  @Override
  public List<UsedPool> storagePoolsOf(String where) throws VmException {
    DomainAddress address = DomainAddress.parse(where);
    return list(
        where,
        "storage pools",
        connection -> new StoredPools(address.uri(), connection).usedBy(address));
  }

  @Override
  public Comparison restoreStoragePool(
      String where, UsedPool pool, List<Path> reserved, boolean dryRun) throws VmException {
    return setUp(
        where,
        "storage pool '%s'".formatted(pool.name()),
        "Remove the cause and repeat the command, or create it yourself.",
        (uri, connection) -> new StoredPools(uri, connection).restore(pool, reserved, dryRun));
  }

  private interface SetUp {
    Comparison run(String uri, LibvirtConnection connection) throws LibvirtException, VmException;
  }

  private Comparison setUp(String where, String what, String cure, SetUp work) throws VmException {
    Daemon daemon = daemon(DomainAddress.parse(where));
    LibvirtConnection connection = open(daemon);
    try {
      return daemon.answer(() -> {
        try (connection) {
          return work.run(daemon.uri(), connection);
        }
      });
    } catch (LibvirtException e) {
      throw new VmException(
          "libvirt cannot set up %s: %s".formatted(what, e.getMessage()), cure, e);
    }
  }

  private <T> T list(String where, String what, Query<T> query) throws VmException {
    Daemon daemon = daemon(DomainAddress.parse(where));
    try {
      return begin(
          daemon,
          connection -> {
            T result = query.run(connection);
            idle.add(daemon.uri(), connection);
            return result;
          });
    } catch (LibvirtException e) {
      throw new VmException(
          "cannot list libvirt's %s: %s".formatted(what, e.getMessage()), Refusal.cure(e), e);
    }
  }

  @Override
  public VmFactory factory(String where) throws VmException {
    DomainAddress address = DomainAddress.parse(where);
    Daemon daemon = daemon(address);
    return new DomainFactory(address, daemon, () -> open(daemon));
  }

  @Override
  public Optional<VmFactory.Summary> summarize(String definition) throws VmException {
    try {
      return definition.stripLeading().startsWith("<")
          ? Optional.of(BootDefinition.summary(definition))
          : Optional.empty();
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
  }

  private Daemon daemon(DomainAddress address) {
    return new Daemon(address.uri(), patience, () -> giveSign(address.uri()));
  }

  private LibvirtConnection open(Daemon daemon) throws VmException {
    if (!LibvirtConnection.available()) {
      throw new VmException(
          "libvirt's C library (libvirt.so.0) is missing",
          "Install it: libvirt0 on Debian and Ubuntu, libvirt-libs on Fedora and openSUSE.");
    }
    Long given = hung.get(daemon.uri());
    if (given != null && System.nanoTime() - given < RECENT) {
      throw daemon.hangs();
    }
    try {
      return daemon.answer(() -> openSupported(daemon.uri()));
    } catch (NoAnswerException e) {
      throw recordHang(daemon, e);
    } catch (LibvirtException e) {
      String cure = Refusal.cure(e);
      throw new VmException(
          "cannot reach libvirt: " + e.getMessage(),
          cure.isEmpty() ? "Check that libvirtd or virtqemud is running." : cure,
          e);
    }
  }

  private LibvirtConnection openSupported(String uri) throws VmException, LibvirtException {
    LibvirtConnection connection = LibvirtConnection.open(uri);
    try {
      LibvirtVersion.require(oldest, connection.libraryVersion(), uri);
      return connection;
    } catch (VmException | LibvirtException e) {
      try (connection) {
        throw e;
      }
    }
  }

  private static boolean giveSign(String uri) throws LibvirtException {
    LibvirtConnection.open(uri).close();
    return true;
  }

  @Override
  public String beside(String where, String name) {
    int hash = where.indexOf('#');
    return where.substring(0, hash + 1) + name;
  }

  @Override
  public List<DiskClient> diskClients(String text) throws IOException {
    return DefinitionFiles.SYSTEM.diskClients(text);
  }

  @Override
  public List<String> addressesOf(long process) {
    return DomainProcess.address(process).stream()
        .map(address -> scheme() + ":" + address)
        .toList();
  }
}
