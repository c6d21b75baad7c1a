// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.DomainNeeds.Need;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.model.NodeRole;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmLink.DomainFile;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Implements [DomainNeeds] for the system's libvirt, and the daemons of registered VMs. A
/// transient domain is running, so its image locks protect its files.
public final class DomainLayers {
  public static final String SYSTEM = "libvirt:*";

  /// The sockets of the monolithic daemon and of the modular one.
  public static final List<Path> SYSTEM_SOCKETS =
      List.of(Path.of("/run/libvirt/libvirt-sock"), Path.of("/run/libvirt/virtqemud-sock"));

  private static final class Cached {
    private volatile @Nullable Map<UUID, Need> needs;
  }

  private final Context context;
  private final Map<UUID, Need> needs = new HashMap<>();

  private DomainLayers(Context context) {
    this.context = context;
  }

  public static Map<UUID, Need> needed(Context context, boolean reread) throws IOException {
    Cached cached = context.cache().get(Cached.class, Cached::new);
    Map<UUID, Need> needs = cached.needs;
    if (needs == null || reread) {
      needs = new DomainLayers(context).read();
      cached.needs = needs;
    }
    return needs;
  }

  /// An address on each daemon that Varve knows.
  public static Set<String> daemons(List<RegisteredVm> vms) {
    Set<String> daemons = new TreeSet<>();
    if (SYSTEM_SOCKETS.stream().anyMatch(Files::isWritable)
        && new RegisteredVm("", SYSTEM).hasDefinition()) {
      daemons.add(SYSTEM);
    }
    vms.stream()
        .filter(RegisteredVm::hasDefinition)
        .forEach(vm -> daemons.add(VmConnector.addressBeside(vm.guestAddress(), "*")));
    return daemons;
  }

  private Map<UUID, Need> read() throws IOException {
    List<RegisteredVm> vms = new VmCatalog(context).all();
    Set<String> registered = new HashSet<>();
    vms.forEach(vm -> registered.add(Objects.requireNonNullElse(vm.id(), vm.guestAddress())));
    for (String daemon : daemons(vms)) {
      try {
        for (DomainFile file : VmConnector.definedFiles(context, daemon)) {
          String address = VmConnector.addressBeside(daemon, file.vm().name());
          add(file, address, registered.contains(file.vm().id()) || registered.contains(address));
        }
      } catch (VmException e) {
        context.warn("not checked whether an unregistered domain needs the files", e);
      }
    }
    return needs;
  }

  private void add(DomainFile file, String address, boolean registered) throws IOException {
    DiskReference reference = file.reference();
    VmDisk device = reference.disk();
    boolean isLayer = PoolDirectory.layerOf(device.file()).isPresent();
    if (registered && isLayer && device.writable()) {
      return;
    }
    OwnFiles own = new OwnFiles(context);
    LayerRow top = own.layer(device.file());
    // Varve updates the definition of a registered VM. That of a deleted disk cannot start anyway.
    if (top != null
        && ((registered && top.role() == NodeRole.ACTIVE)
            || (device.writable() && context.read(tx -> tx.disk(top.disk())).isEmpty()))) {
      return;
    }
    String domain =
        context.rows().isRestricted()
            ? "a libvirt domain"
            : "the libvirt domain '%s'".formatted(file.vm().name());
    Need need =
        new Need(
            "%s needs it for %s".formatted(domain, device.device()),
            registered || !device.writable() || context.rows().isRestricted()
                ? "Take an overlay in with 'varve vm take-in VM', or remove the drive from the"
                    + " domain."
                : "Undefine the domain, or let Varve manage it: varve vm adopt "
                    + ShellWord.of(address.substring(address.indexOf(':') + 1)));
    // Merges keep the name and the content of the topmost layer, and update the headers below it.
    for (Path each :
        top == null && reference.format().equals("qcow2")
            ? BackingName.chain(device.file())
            : List.of(device.file())) {
      if (add(own.layer(each), need)) {
        break;
      }
    }
    for (Path each : reference.backingFiles()) {
      add(own.layer(each), need);
    }
  }

  private boolean add(@Nullable LayerRow layer, Need need) {
    if (layer != null) {
      needs.putIfAbsent(layer.id(), need);
    }
    return layer != null;
  }
}
