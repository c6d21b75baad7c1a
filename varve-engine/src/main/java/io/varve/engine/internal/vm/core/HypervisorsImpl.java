// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.guard.DomainLayers;
import io.varve.engine.internal.access.machine.LayerLimits;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.vm.Comparison;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmLink;
import io.varve.engine.vm.VmNetwork;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Implements [Hypervisors].
public record HypervisorsImpl(Context context, VmConnector connector, VmDisks disks)
    implements Hypervisors {
  private static final Duration POLL = Duration.ofMillis(200);

  @Override
  public SortedMap<String, String> unregistered(@Nullable String uri) {
    return Problems.guard(() -> {
      Set<String> hypervisors = DomainLayers.daemons(connector.catalog().all());
      if (DomainLayers.SYSTEM_SOCKETS.stream().noneMatch(Files::isWritable)
          && DomainLayers.SYSTEM_SOCKETS.stream().anyMatch(Files::exists)) {
        context
            .config()
            .progress()
            .warning("the domains of the system's libvirt are left out: this user has no access");
      }
      Set<String> registered = new HashSet<>();
      for (RegisteredVm vm : connector.catalog().all()) {
        if (vm.hasDefinition()) {

          registered.add(Objects.requireNonNullElse(vm.id(), vm.guestAddress()));
        }
      }
      // Two addresses may lead to one hypervisor.
      Map<String, List<VmIdentity>> domains = new LinkedHashMap<>();
      for (String hypervisor : hypervisors) {
        domains.put(hypervisor, VmConnector.identities(hypervisor));
      }
      String extra = "libvirt:" + uri + "#*";
      if (uri != null && !domains.containsKey(extra)) {
        try {
          domains.put(extra, VmConnector.identities(extra));
        } catch (VmException e) {
          context.warn("the domains of " + uri + " are left out", e);
        }
      }
      SortedMap<String, String> found = new TreeMap<>();
      for (String hypervisor : domains.keySet()) {
        for (VmIdentity vm : Objects.requireNonNull(domains.get(hypervisor))) {
          String address = VmConnector.addressBeside(hypervisor, vm.name());
          if (!registered.contains(address) && registered.add(vm.id())) {
            found.put(address, vm.id());
          }
        }
      }
      return found;
    });
  }

  @Override
  public Optional<String> defaultUri(Map<String, String> environment) {
    try {
      return VmConnector.defaultConnection(DomainLayers.SYSTEM, environment);
    } catch (IOException e) {
      context.warn("libvirt's default connection is ignored", e);
      return Optional.empty();
    }
  }

  @Override
  public int safeLayers(String address) {
    return Problems.guard(() -> {
      try (VmSession session = VmConnector.hypervisor(address, address)) {
        return new LayerLimits(context.config()).of(session.vm());
      }
    });
  }

  @Override
  public void start(String vm) {
    Problems.guard(() -> {
      requireDefined(vm);
      // An interrupted operation may have left an outdated path in the definition.
      disks.requireFinished(vm);
      VmState state = state(vm);
      if (state == VmState.OFF) {
        requireDomain(vm);
        new CloneIsolation(context, connector).beforeStart(vm);
        VmConnector.factory(connector.catalog().require(vm).guestAddress()).start();
        connector.view().invalidate(vm);
      } else if (state != VmState.RUNNING) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '" + vm + "' is paused",
            "Check why with 'virsh domstate --reason', then continue it with 'virsh resume'.");
      }
      return true;
    });
  }

  @Override
  public void shutDown(String vm, Duration timeout) {
    Problems.guard(() -> {
      requireDefined(vm);
      try (VmSession guest = connector.hypervisor(vm)) {
        if (guest.vm().state() != VmState.OFF) {
          guest.vm().requestShutdown();
        }
      }
      for (Duration left = timeout; state(vm) != VmState.OFF; left = left.minus(POLL)) {
        if (!left.isPositive()) {
          throw new BusyException(
              ProblemCode.BUSY,
              "the guest of VM '%s' has not shut down after %d s"
                  .formatted(vm, timeout.toSeconds()),
              "Wait for it, or cut its power: varve vm stop %s --force".formatted(vm));
        }
        context.config().progress().progress("waiting for the guest", 0, 0);
        Waits.pause(context.config(), POLL);
      }
      return true;
    });
  }

  @Override
  public void powerOff(String vm) {
    Problems.guard(() -> {
      requireDefined(vm);
      try (VmSession guest = connector.hypervisor(vm)) {
        if (guest.vm().state() != VmState.OFF) {
          guest.vm().powerOff();
        }
      }
      return true;
    });
  }

  @Override
  public VmLink.Surroundings surroundings(String vm) {
    return Problems.guard(() -> {
      RegisteredVm entry = connector.catalog().require(vm);
      Survey seen = connector.view().of(entry).survey();
      VmIdentity identity = seen.description().identity();
      if (identity == null) {
        throw new VmException("VM '" + vm + "' has no stored settings", "");
      }
      List<String> networks =
          seen.description().networks().stream()
              .filter(each -> each.kind() == VmNetwork.Kind.NETWORK)
              .map(VmNetwork::name)
              .toList();
      List<Path> own = ownDirectories();
      // virt-manager creates a storage pool for the directory of any disk, Varve's layers included.
      List<VmLink.UsedPool> pools =
          VmConnector.storagePoolsOf(VmConnector.addressBeside(entry.guestAddress(), identity.id()))
              .stream()
              .filter(pool -> own.stream().noneMatch(Path.of(pool.path())::startsWith))
              .toList();
      return new VmLink.Surroundings(
          identity.id(),
          seen.autostart(),
          VmConnector.networks(entry.guestAddress(), networks),
          pools);
    });
  }

  @Override
  public Comparison restoreNetwork(
      String address, VmLink.Network network, boolean trusted, boolean dryRun) {
    return Problems.guard(() -> VmConnector.restoreNetwork(address, network, trusted, dryRun));
  }

  @Override
  public Comparison restoreStoragePool(String address, VmLink.UsedPool pool, boolean dryRun) {
    return Problems.guard(
        () -> VmConnector.restoreStoragePool(address, pool, ownDirectories(), dryRun));
  }

  private List<Path> ownDirectories() throws IOException {
    return Stream.concat(
            Stream.of(context.config().home()),
            context.read(CatalogTx::pools).stream()
                .map(PoolDirectory::new)
                .filter(PoolDirectory::virtual)
                .map(PoolDirectory::root))
        .toList();
  }

  @Override
  public void setAutostart(String vm, boolean on) {
    Problems.guard(() -> {
      requireDefined(vm);
      VmFactory factory = VmConnector.factory(connector.catalog().require(vm).guestAddress());
      if (on) {
        factory.enableAutostart();
      } else {
        factory.disableAutostart();
      }
      connector.view().invalidate(vm);
      return true;
    });
  }

  @Override
  public List<VmCloneChange> previewWithheld(String address) {
    return Problems.guard(() -> VmConnector.factory(address).previewWithheld());
  }

  @Override
  public String hostName() {
    return Problems.guard(() -> LocalHost.of(context.config().home())).name();
  }

  private VmState state(String vm) throws IOException {
    try (VmSession guest = connector.hypervisor(vm)) {
      return guest.vm().state();
    } catch (VmGoneException _) {
      // A transient domain disappears when it stops.
      return VmState.OFF;
    }
  }

  private void requireDomain(String vm) throws IOException {
    try {
      connector.hypervisor(vm).close();
    } catch (VmGoneException e) {
      throw e.undefined(vm);
    }
  }

  private void requireDefined(String vm) throws IOException {
    connector.catalog().requireListed(vm);
    if (!connector.catalog().require(vm).hasDefinition()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '" + vm + "' is not a libvirt domain, so Varve cannot start or stop it",
          "Use the program that runs it.");
    }
  }

  @Override
  public Optional<String> poolOf(String address) {
    return Problems.guard(() -> {
      try (VmSession session = VmConnector.hypervisor(address, address)) {
        for (VmDisk device : session.vm().disks()) {
          for (Path file : device.writable() ? BackingName.chain(device.file()) : List.<Path>of()) {
            for (PoolRow pool : context.read(CatalogTx::pools)) {
              PoolDirectory poolDir = new PoolDirectory(pool);
              if (poolDir.virtual() && file.startsWith(poolDir.root())) {
                return Optional.of(pool.name());
              }
            }
          }
        }
      } catch (VmException _) {
        // The adoption reports that.
      }
      return Optional.empty();
    });
  }
}
