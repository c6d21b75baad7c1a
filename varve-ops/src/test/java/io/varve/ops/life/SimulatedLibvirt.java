// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.BootTest;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmImages;
import io.varve.engine.vm.VmLink;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The driver for `libvirt:URI#DOMAIN`, with daemons in this process whose domains are all off.
public final class SimulatedLibvirt implements VmLink {
  private static final String SYSTEM = "";
  private static final Map<String, Daemon> DAEMONS = new ConcurrentHashMap<>();

  /// The domains of one host.
  static final class Daemon implements AutoCloseable {
    private final List<SimulatedDomain> domains = new CopyOnWriteArrayList<>();
    final AtomicInteger connections = new AtomicInteger();

    /// The state that every definition needs.
    List<FirmwareStore.Kind> firmware = List.of();

    /// The devices whose images need no restore.
    List<String> available = List.of();

    private final Path folder;
    private final Supplier<UUID> ids;

    /// @param folder holds the UEFI variables, and is unique to this daemon
    Daemon(Path folder, Supplier<UUID> ids) throws IOException {
      this.folder = Files.createDirectories(folder);
      this.ids = ids;
      DAEMONS.put(uri(), this);
    }

    String uri() {
      return "test://" + folder;
    }

    /// Defines a domain without disks.
    ///
    /// @param uuid null for a new one
    SimulatedDomain define(String name, @Nullable String uuid) {
      String id = uuid == null ? ids.get().toString() : uuid;
      SimulatedDomain domain =
          new SimulatedDomain(name, id, "libvirt:" + uri() + "#" + name, folder, domains::remove);
      domains.add(domain);
      return domain;
    }

    /// @param key a name or a UUID
    @Nullable SimulatedDomain find(String key) {
      return domains.stream()
          .filter(each -> each.name.equals(key) || each.uuid.equals(key))
          .findFirst()
          .orElse(null);
    }

    /// Makes it the daemon of the addresses without a URI too.
    void becomeSystem() {
      DAEMONS.put(SYSTEM, this);
    }

    @Override
    public void close() {
      DAEMONS.remove(SYSTEM, this);
      DAEMONS.remove(uri());
    }
  }

  private static Daemon daemon(String where) throws VmException {
    Daemon daemon = DAEMONS.get(where.contains("#") ? where.replaceFirst("#.*", "") : SYSTEM);
    if (daemon == null) {
      throw new VmException("no daemon listens at " + where, "");
    }
    return daemon;
  }

  private static String domain(String where) {
    return where.substring(where.indexOf('#') + 1);
  }

  /// The domain at an address with its scheme.
  static SimulatedDomain at(String address) throws VmException {
    return find(address.substring(address.indexOf(':') + 1));
  }

  private static SimulatedDomain find(String where) throws VmException {
    SimulatedDomain domain = daemon(where).find(domain(where));
    if (domain == null) {
      throw new VmGoneException("there is no domain " + where, null);
    }
    return domain;
  }

  @Override
  public String scheme() {
    return "libvirt";
  }

  @Override
  public RunningVm connect(String where) throws VmException {
    daemon(where).connections.incrementAndGet();
    return find(where);
  }

  @Override
  public String beside(String where, String name) {
    return where.substring(0, where.indexOf('#') + 1) + name;
  }

  @Override
  public boolean storesDefinitions() {
    return true;
  }

  @Override
  public Optional<String> defaultConnection(Map<String, String> environment) {
    return Optional.ofNullable(environment.get("LIBVIRT_DEFAULT_URI")).filter(DAEMONS::containsKey);
  }

  @Override
  public List<VmIdentity> identities(String where) throws VmException {
    return daemon(where).domains.stream()
        .map(each -> new VmIdentity(each.uuid, each.name))
        .toList();
  }

  @Override
  public List<String> addressesOf(long process) {
    return List.of();
  }

  @Override
  public Optional<VmFactory.Summary> summarize(String definition) {
    List<String> devices = SimulatedDomain.values(definition, "device");
    return SimulatedDomain.values(definition, "name").stream()
        .findFirst()
        .map(name -> new VmFactory.Summary(name, false, devices, List.of()));
  }

  @Override
  public VmFactory factory(String where) throws VmException {
    return new Factory(daemon(where), domain(where));
  }

  private record Factory(Daemon daemon, String name) implements VmFactory {
    @Override
    public Summary summarize(String definition) {
      return new Summary(
          SimulatedDomain.values(definition, "name").getFirst(),
          false,
          SimulatedDomain.values(definition, "device"),
          daemon.available,
          daemon.firmware,
          !daemon.firmware.isEmpty());
    }

    @Override
    public List<VmCloneChange> preview(NewVm vm) throws VmException {
      if (daemon.find(name) != null && !vm.replace()) {
        throw new VmException("there already is a domain " + name, "");
      }
      return List.of();
    }

    @Override
    public List<VmCloneChange> define(NewVm vm) throws VmException {
      preview(vm);
      SimulatedDomain domain = daemon.find(name);
      if (domain == null) {
        String uuid =
            vm.identity() == null ? null : SimulatedDomain.values(vm.identity(), "uuid").getFirst();
        domain = daemon.define(name, uuid != null && daemon.find(uuid) == null ? uuid : null);
      }
      domain.memory =
          Integer.parseInt(SimulatedDomain.values(vm.definition(), "memory").getFirst());
      domain.files.clear();
      domain.files.putAll(vm.disks());
      for (Map.Entry<String, String> source : vm.sources().entrySet()) {
        domain.files.put(source.getKey(), Path.of(source.getValue()));
      }
      try {
        for (VmFile file : vm.files()) {
          Files.write(domain.variables, Files.readAllBytes(file.file()));
        }
      } catch (IOException e) {
        throw new VmException("cannot install the UEFI variables", "", e);
      }
      return List.of();
    }

    @Override
    public VmImages images() {
      return new SimulatedImages(daemon, name);
    }

    @Override
    public void enableAutostart() throws VmException {
      throw SimulatedDomain.neverRuns();
    }

    @Override
    public void disableAutostart() {}

    @Override
    public void definePausing(NewVm vm) throws VmException {
      throw SimulatedDomain.neverRuns();
    }

    @Override
    public void resetErrorPolicy(NewVm vm) throws VmException {
      throw SimulatedDomain.neverRuns();
    }

    @Override
    public void resumeAfterDiskError() throws VmException {
      throw SimulatedDomain.neverRuns();
    }

    @Override
    public void grantAccess(Path socket) throws VmException {
      throw SimulatedDomain.neverRuns();
    }

    @Override
    public void start() throws VmException {
      throw SimulatedDomain.neverRuns();
    }

    /// The guest reports its domain's name and the first byte of each disk, as in `web [1, 2]`. It
    /// boots unless its first disk starts with zero.
    @Override
    public BootTest.Result boot(NewVm vm, BootTest test) throws IOException {
      List<Byte> bytes = new ArrayList<>();
      for (Path file : new TreeMap<>(vm.disks()).values()) {
        try (Chain chain =
            Chain.open(file, LayerFormat.QCOW2, ChainOptions.readOnly(OpenGate.anyPlainFile()))) {
          ByteBuffer first = ByteBuffer.allocate(1);
          chain.read(GuestOffset.of(0), first);
          bytes.add(first.get(0));
        }
      }
      test.started().close();
      return new BootTest.Result(
          bytes.getFirst() != 0, summarize(vm.definition()).name() + " " + bytes, List.of());
    }
  }
}
