// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.file.Presence;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.BootTest;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.MemoryClone;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmImages;
import io.varve.engine.vm.VmNetwork;
import io.varve.engine.vm.VmReversion;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Defines and starts the domain of one address.
final class DomainFactory implements VmFactory {
  private static final List<String> ERROR_POLICIES = List.of("error_policy", "rerror_policy");

  /// Opens a connection to the daemon.
  interface Connector {
    LibvirtConnection open() throws VmException;
  }

  interface Call<T> {
    T run(LibvirtConnection connection) throws IOException, LibvirtException;
  }

  private final DomainAddress address;
  private final Daemon daemon;
  private final Connector connector;

  DomainFactory(DomainAddress address, Daemon daemon, Connector connector) {
    this.address = address;
    this.daemon = daemon;
    this.connector = connector;
  }

  @Override
  public Summary summarize(String definition) throws VmException {
    try {
      return BootDefinition.summary(definition);
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
  }

  @Override
  public void enableAutostart() throws VmException {
    onDomain("enable the autostart of", domain -> new WithheldDecision(domain).setAutostart(true));
  }

  @Override
  public void disableAutostart() throws VmException {
    onDomain(
        "disable the autostart of", domain -> new WithheldDecision(domain).setAutostart(false));
  }

  @Override
  public List<VmCloneChange> preview(NewVm vm) throws VmException {
    return call("define", connection -> build(connection, vm).changes());
  }

  @Override
  public List<VmCloneChange> previewWithheld() throws VmException {
    List<VmCloneChange> changes = new ArrayList<>();
    onDomain("inspect", domain -> changes.addAll(new WithheldDecision(domain).preview()));
    return changes;
  }

  @Override
  public List<VmCloneChange> decideWithheld(boolean trust, Map<String, String> networks)
      throws VmException {
    List<VmCloneChange> changes = new ArrayList<>();
    onDomain(
        "define", domain -> changes.addAll(new WithheldDecision(domain).decide(trust, networks)));
    return changes;
  }

  @Override
  public List<VmNetwork.Fault> networkFaults(@Nullable NewVm vm) throws VmException {
    return call(
        "check the networks of",
        connection -> {
          HostNetworks networks = new HostNetworks(address.uri(), connection);
          if (vm == null) {
            Optional<Existing> existing = existing(connection);
            return existing.isEmpty() ? List.of() : networks.faults(existing.get().definition());
          }
          DomainBuilder builder = new DomainBuilder(vm);
          networks.rename(
              builder.allInterfaces(), Objects.requireNonNullElse(vm.networks(), Map.of()));
          return networks.faults(builder.definition());
        });
  }

  @Override
  public void supersedeSave() throws VmException {
    onDomain(
        "inspect",
        domain -> {
          if (domain.state() == VmState.OFF) {
            DomainLog.supersedeSave(address.uri(), domain.name(), domain.calls().uuid());
          }
        });
  }

  @Override
  public Optional<List<VmDisk>> drives(String definition) throws VmException {
    try {
      return BootDefinition.drives(definition);
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
  }

  @Override
  public VmReversion.Preview previewRevert(VmReversion next) throws VmException {
    return withDomain("revert", domain -> new DomainRevert(this, domain, next).preview());
  }

  @Override
  public List<VmCloneChange> revert(VmReversion next) throws VmException {
    return withDomain("revert", domain -> new DomainRevert(this, domain, next).run());
  }

  @Override
  public void checkStart(@Nullable VmReversion next) throws VmException {
    withDomain(
        "check",
        domain -> {
          new StartCheck(domain, atNextStart(domain, next))
              .require(next == null ? "" : DomainRevert.KEEP);
          return true;
        });
  }

  @Override
  public List<String> checkResume(SavedMemory memory, @Nullable VmReversion next)
      throws VmException {
    return withDomain(
        "resume", domain -> new MemoryStart(domain, memory).check(atNextStart(domain, next)));
  }

  private Definition atNextStart(Domain domain, @Nullable VmReversion next) throws IOException {
    return next == null
        ? new StoredDefinition(domain).read()
        : new DomainRevert(this, domain, next).next();
  }

  @Override
  public List<VmCloneChange> copy(VmCopy copy, boolean dryRun) throws VmException {
    return call(
        "define", connection -> new DomainClone(address.uri(), connection, null, copy).run(dryRun));
  }

  @Override
  public List<VmCloneChange> define(NewVm vm) throws VmException {
    return define(vm, _ -> {});
  }

  @Override
  public void definePausing(NewVm vm) throws VmException {
    define(vm, DomainFactory::pauseOnErrors);
  }

  private static void pauseOnErrors(DefinedDisk disk) {
    // A floppy drive has no error policy, and a medium is copied before the guest starts.
    if (!disk.isRemovable()) {
      ERROR_POLICIES.forEach(name -> disk.driver().setAttribute(name, "stop"));
    }
  }

  @Override
  public void pauseOnDiskErrors(List<String> devices) throws VmException {
    onDomain(
        "define",
        domain -> {
          StoredDefinition stored = new StoredDefinition(domain);
          Definition definition = stored.read();
          devices.forEach(
              device -> definition.disk(device).ifPresent(DomainFactory::pauseOnErrors));
          stored.write(definition);
        });
  }

  private List<VmCloneChange> define(NewVm vm, Consumer<DefinedDisk> edit) throws VmException {
    return call(
        "define",
        connection -> {
          DomainBuilder builder = build(connection, vm);
          vm.disks().keySet().forEach(device -> builder.definition().disk(device).ifPresent(edit));
          store(connection, builder);
          return builder.changes();
        });
  }

  /// Installs the files of a definition, and then defines it.
  void store(LibvirtConnection connection, DomainBuilder builder)
      throws VmException, LibvirtException {
    install(builder);
    boolean autostart = existing(connection).filter(Existing::autostart).isPresent();
    boolean unprotected = builder.recordWithheld(autostart);
    if (autostart && unprotected) {
      setAutostart(connection, false);
    }
    connection.define(builder.definition().xml());
    if (autostart && !unprotected) {
      setAutostart(connection, true);
    }
  }

  private void setAutostart(LibvirtConnection connection, boolean on) throws LibvirtException {
    try (LibvirtDomain domain = LibvirtLink.lookUp(connection, address)) {
      domain.setAutostart(on);
    }
  }

  @Override
  public void resetErrorPolicy(NewVm vm) throws VmException {
    Definition original = new DomainBuilder(vm).definition();
    onDomain(
        "define",
        domain -> {
          StoredDefinition stored = new StoredDefinition(domain);
          Definition definition = stored.read();
          for (String device : vm.disks().keySet()) {
            Element before = original.disk(device).orElseThrow().driver();
            definition
                .disk(device)
                .map(DefinedDisk::driver)
                .ifPresent(driver -> {
                  ERROR_POLICIES.forEach(driver::removeAttribute);
                  ERROR_POLICIES.stream()
                      .filter(before::hasAttribute)
                      .forEach(name -> driver.setAttribute(name, before.getAttribute(name)));
                });
          }
          stored.write(definition);
        });
  }

  @Override
  public void resumeAfterDiskError() throws VmException {
    onDomain(
        "resume",
        domain -> {
          if (domain.calls().isPausedByDiskError()) {
            domain.calls().resume();
          }
        });
  }

  @Override
  public void grantAccess(Path socket) throws VmException {
    onDomain(
        "inspect",
        domain -> {
          Optional<QemuUser> user =
              QemuUser.of(domain.now(), domain.connection().capabilities(), address.uri());
          if (user.isPresent()) {
            user.get().take(socket);
          }
        });
  }

  @Override
  public MemoryClone memoryClone() {
    return new DomainMemoryClone(this);
  }

  @Override
  public VmImages images() {
    return new DomainImages(address, this);
  }

  @Override
  public @Nullable String disconnectFrom(List<String> others) throws VmException {
    return withDomain(
            "disconnect",
            domain -> Optional.ofNullable(new DomainInterfaces(domain).disconnectFrom(others)))
        .orElse(null);
  }

  @Override
  public Presence presence() throws VmException {
    return withDomain("watch", domain -> new DomainInterfaces(domain).presence());
  }

  @Override
  public void discardManagedSave() throws VmException {
    onDomain("delete the managed save of", domain -> domain.calls().removeManagedSave());
  }

  @Override
  public void start() throws VmException {
    onDomain(
        "start",
        domain -> {
          if (domain.state() == VmState.OFF) {
            new WithheldDecision(domain).requireProtections();
            domain.calls().start();
          }
        });
  }

  interface DomainCall {
    void run(Domain domain) throws VmException, LibvirtException;
  }

  interface DomainQuery<T> {
    T run(Domain domain) throws IOException;
  }

  void onDomain(String action, DomainCall call) throws VmException {
    withDomain(
        action,
        domain -> {
          call.run(domain);
          return true;
        });
  }

  <T> T withDomain(String action, DomainQuery<T> query) throws VmException {
    return call(
        action,
        connection -> {
          try (LibvirtDomain domain = LibvirtLink.lookUp(connection, address)) {
            return query.run(new Domain(domain.name(), address.uri(), connection, domain));
          }
        });
  }

  @Override
  public long memoryBytes(String definition) throws VmException {
    try {
      return BootDefinition.memoryBytes(definition);
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
  }

  @Override
  public void startIsolatedNetwork() throws VmException {
    call(
        "start the network",
        connection -> {
          connection.networks().startTransient(HostNetworks.isolated(address.domain()));
          return true;
        });
  }

  @Override
  public void stopIsolatedNetwork() throws VmException {
    call("stop the network", connection -> connection.networks().destroy(address.domain()));
  }

  @Override
  public BootTest.Result boot(NewVm vm, BootTest test) throws IOException {
    DomainBuilder builder = new DomainBuilder(vm);
    Optional<BootTest.Result> refused = TestBoot.refusal(builder);
    if (refused.isPresent()) {
      return refused.get();
    }
    builder.identify(address.domain(), test.uuid().toString());
    try (LibvirtConnection connection = connector.open()) {
      Optional<HostAdaptation> host = daemon.answer(() -> adapt(connection, builder, vm));
      StateFolders folders = daemon.answer(() -> StateFolders.of(address.uri(), connection));
      firmware(builder, test.variables(), daemon.answer(connection::libraryVersion));
      builder.tpm(folders, test.uuid().toString());
      if (host.isPresent()) {
        // The test removes the displays, which a restore needs too.
        daemon.answer(() -> {
          host.get().verify();
          return true;
        });
      }
      TestBoot boot = new TestBoot(connection, daemon, test);
      boot.isolate(builder);
      requirePlaces(builder, folders, true);
      install(builder);
      if (!folders.equals(StateFolders.SYSTEM)) {
        handOver(connection, builder, vm, test);
      }
      return boot.run(builder);
    } catch (LibvirtException e) {
      throw refusal("test", e);
    }
  }

  /// An unprivileged daemon cannot change the owner of the files that root has created for it.
  private void handOver(
      LibvirtConnection connection, DomainBuilder builder, NewVm vm, BootTest test)
      throws IOException, LibvirtException {
    Optional<QemuUser> user =
        QemuUser.of(builder.definition(), daemon.answer(connection::capabilities), address.uri());
    for (Path file :
        Stream.concat(vm.disks().values().stream(), Stream.of(test.variables())).toList()) {
      if (user.isPresent() && Files.exists(file)) {
        user.get().take(file);
      }
    }
  }

  private void install(DomainBuilder builder) throws VmException {
    try {
      for (Map.Entry<Path, DomainBuilder.Copy> copy : builder.copies().entrySet()) {
        StateFolders.install(copy.getValue().content(), copy.getKey());
      }
    } catch (IOException e) {
      throw noAccess(e);
    }
  }

  /// The domain that the address names now.
  ///
  /// @param autostart it is enabled, or waits for a withheld protection
  private record Existing(
      String name, String uuid, boolean running, boolean autostart, Definition definition) {}

  private Optional<Existing> existing(LibvirtConnection connection) throws LibvirtException {
    try (LibvirtDomain domain = LibvirtLink.lookUp(connection, address)) {
      Definition definition =
          Definition.parse(domain.xml(LibvirtDomain.XML_INACTIVE | LibvirtDomain.XML_SECURE));
      return Optional.of(
          new Existing(
              domain.name(),
              domain.uuid(),
              domain.state() != LibvirtState.SHUTOFF || domain.hasManagedSave(),
              domain.autostart() || new WithheldRecord(definition.root()).defersAutostart(),
              definition));
    } catch (LibvirtException e) {
      if (e.code() != LibvirtException.NO_DOMAIN) {
        throw e;
      }
      return Optional.empty();
    }
  }

  private DomainBuilder build(LibvirtConnection connection, NewVm vm) throws IOException {
    return build(connection, vm, PresentParts.NONE);
  }

  DomainBuilder build(LibvirtConnection connection, NewVm vm, PresentParts present)
      throws IOException, LibvirtException {
    Optional<Existing> existing = existing(connection);
    if (existing.isPresent() && !vm.replace()) {
      throw new VmException(
          "libvirt already has a domain '" + address.domain() + "'",
          existing.get().running()
              ? "That domain is running or saved. Restore under another name with --as, or shut it"
                  + " down first."
              : "Restore it under another name with --as, or remove it: "
                  + address.virsh("undefine --nvram"));
    }
    DomainBuilder builder = new DomainBuilder(vm, present);
    String name = existing.map(Existing::name).orElse(address.domain());
    existing.ifPresent(domain -> builder.takeAddresses(domain.definition()));
    String uuid =
        existing.isPresent() ? existing.get().uuid() : freeUuid(connection, builder, vm.identity());
    builder.identify(name, uuid);
    if (!vm.trusted()) {
      new HostResources(Xml.parse(connection.capabilities()).getDocumentElement())
          .withholdMissing(builder);
    }
    existing.ifPresent(domain -> builder.keepPresent(domain.definition()));
    if (!vm.hasSecrets()) {
      builder.restorePasswords(
          existing.map(Existing::definition).orElse(null), new DomainAddress(address.uri(), name));
    }
    Optional<HostAdaptation> host = adapt(connection, builder, vm);
    StateFolders folders = StateFolders.of(address.uri(), connection);
    List<FirmwareStore> own =
        existing.isEmpty()
            ? List.of()
            : DefinedFiles.stores(existing.get().definition().root(), () -> folders);
    firmware(builder, builder.variablesTarget(own, folders, name), connection.libraryVersion());
    builder.tpm(folders, uuid);
    if (host.isPresent()) {
      host.get().verify();
    }
    // A restore to the original images checks that itself, and sets a managed save aside.
    if (!builder.copies().isEmpty()
        && vm.sources().isEmpty()
        && existing.filter(Existing::running).isPresent()) {
      throw new VmException(
          "domain '" + name + "' is using its UEFI variables or TPM state",
          "Shut it down first: " + address.virsh("shutdown"));
    }
    if (existing.isEmpty()) {
      SharedState.requireOwn(
          FirmwareStore.Kind.UEFI, connection, builder.definition().root(), folders);
    }
    requirePlaces(builder, folders, existing.isPresent());
    return builder;
  }

  private static void firmware(DomainBuilder builder, Path target, long version)
      throws IOException {
    builder.firmware(
        FirmwareDescriptor.usableBy(version), target, version >= LibvirtVersion.QCOW2_VARIABLES);
  }

  /// Empty unless the definition may come from another host.
  private Optional<HostAdaptation> adapt(
      LibvirtConnection connection, DomainBuilder builder, NewVm vm)
      throws VmException, LibvirtException {
    Map<String, String> networks = vm.networks();
    if (networks == null) {
      return Optional.empty();
    }
    new HostNetworks(address.uri(), connection)
        .rename(builder.allInterfaces(), networks)
        .forEach(each -> builder.change(each.kind(), each.item(), each.detail()));
    Optional<HostAdaptation> host = HostAdaptation.of(connection, builder);
    if (host.isPresent()) {
      host.get().adapt();
    }
    return host;
  }

  private static String freeUuid(
      LibvirtConnection connection, DomainBuilder builder, @Nullable String identity)
      throws LibvirtException {
    if (identity == null) {
      builder.renewAddresses("it is a copy");
      return UUID.randomUUID().toString();
    }
    Definition owner = Definition.parse(identity);
    Optional<String> uuid = DomainBuilder.uuidOf(owner.root());
    if (uuid.isPresent()) {
      if (!connection.domainUuids().contains(uuid.get())) {
        builder.takeAddresses(owner);
        return uuid.get();
      }
      builder.renewAddresses("another domain has the UUID");
    }
    return UUID.randomUUID().toString();
  }

  /// @param own true if files that are already there belong to the domain that is redefined
  private void requirePlaces(DomainBuilder builder, StateFolders folders, boolean own)
      throws IOException {
    if (!builder.copies().isEmpty() && !folders.exist()) {
      throw new VmException(
          "libvirt's directory " + folders.nvram().resolveSibling("") + " does not exist",
          "Run Varve as the user of this libvirt daemon.");
    }
    for (Map.Entry<Path, DomainBuilder.Copy> copy : builder.copies().entrySet()) {
      if (!own
          && !builder.mayOverwrite(copy.getKey())
          && Files.exists(copy.getKey())
          && !VariablesFile.isSame(copy.getKey(), copy.getValue().saved())) {
        throw new VmException(
            copy.getKey() + " already exists, with other contents",
            "Move it away if no domain uses it, and run the command again.");
      }
    }
  }

  <T> T call(String action, Call<T> call) throws VmException {
    LibvirtConnection connection = connector.open();
    try {
      return daemon.answer(() -> {
        try (connection) {
          return call.run(connection);
        } catch (VmException | LibvirtException e) {
          throw e;
        } catch (IOException e) {
          throw noAccess(e);
        }
      });
    } catch (LibvirtException e) {
      throw refusal(action, e);
    }
  }

  private VmException noAccess(IOException e) {
    return new VmException(
        "cannot store the UEFI variables or TPM state of '%s': %s".formatted(address.domain(), e),
        "Run Varve as root, or as the user of a session daemon.",
        e);
  }

  private VmException refusal(String action, LibvirtException e) {
    return new VmException(
        "libvirt cannot %s '%s': %s".formatted(action, address.domain(), e.getMessage()),
        Refusal.cure(e),
        e);
  }
}
