// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.Comparison;
import io.varve.engine.vm.Comparison.Difference;
import io.varve.engine.vm.VmLink.UsedPool;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtStoragePools;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// Reads the storage pools that a domain uses, and defines those of type `dir` on another host.
record StoredPools(String uri, LibvirtConnection connection) {
  private static final String DIRECTORY = "dir";

  /// @param path empty if it has none
  private record Pool(String name, String type, String path) {
    /// The path of an iSCSI or a disk pool is shared with unrelated devices.
    boolean has(Path file) {
      return List.of(DIRECTORY, "fs", "netfs", "logical").contains(type)
          && Path.of(path).equals(file.getParent());
    }

    @Override
    public String toString() {
      return AllowList.printable(type + " " + path);
    }
  }

  private List<Pool> all() throws LibvirtException {
    List<Pool> pools = new ArrayList<>();
    for (String xml : connection.storagePools().definitions()) {
      Element pool = Xml.parse(xml).getDocumentElement();
      pools.add(
          new Pool(
              Xml.child(pool, "name").orElseThrow().getTextContent(),
              pool.getAttribute("type"),
              Xml.descendants(pool, "target", "path").stream()
                  .map(Element::getTextContent)
                  .findFirst()
                  .orElse("")));
    }
    pools.sort(Comparator.comparing(Pool::name));
    return pools;
  }

  List<UsedPool> usedBy(DomainAddress address) throws LibvirtException {
    List<Pool> pools = all();
    if (pools.isEmpty()) {
      return List.of();
    }
    Set<String> named = new HashSet<>();
    Set<Path> files = new HashSet<>();
    try (LibvirtDomain domain = LibvirtLink.lookUp(connection, address)) {
      for (DefinedDisk disk : Definition.parse(domain.xml(LibvirtDomain.XML_INACTIVE)).disks()) {
        files.addAll(disk.chain());
        disk.file().ifPresent(files::add);
        Xml.child(disk.element(), "source")
            .ifPresent(source -> named.add(source.getAttribute("pool")));
      }
    }
    List<UsedPool> used = new ArrayList<>();
    for (Pool pool : pools) {
      if (named.contains(pool.name) || files.stream().anyMatch(pool::has)) {
        LibvirtStoragePools.State state = connection.storagePools().state(pool.name);
        used.add(
            new UsedPool(
                pool.name,
                pool.type,
                pool.path,
                mountPoint(pool),
                state.active(),
                state.autostart()));
      }
    }
    return used;
  }

  private static String mountPoint(Pool pool) {
    try {
      return pool.type.equals(DIRECTORY) ? PoolPaths.mountPoint(Path.of(pool.path)).toString() : "";
    } catch (IOException _) {
      // A restore then takes the directory itself for a mount point, and does not create it.
      return pool.path;
    }
  }

  /// See [io.varve.engine.vm.VmLink#restoreStoragePool].
  Comparison restore(UsedPool wanted, List<Path> reserved, boolean dryRun) throws LibvirtException {
    String name = wanted.name();
    List<Pool> pools = all();
    Pool former = new Pool(name, wanted.type(), wanted.path());
    Pool present = pools.stream().filter(each -> each.name.equals(name)).findFirst().orElse(null);
    String kind = present == null ? null : present.toString();
    if (present != null && !present.type.equals(DIRECTORY) && present.type.equals(former.type)) {
      return new Comparison(kind, List.of());
    }
    LibvirtStoragePools libvirt = connection.storagePools();
    LibvirtStoragePools.State state =
        present == null ? new LibvirtStoragePools.State(false, false, true) : libvirt.state(name);
    boolean starts = wanted.active() && !state.active();
    Optional<Difference> obstacle = mismatch(former, present, pools);
    if (obstacle.isEmpty() && (present == null || starts)) {
      obstacle =
          PoolPaths.obstacle(
              wanted.path(), wanted.mountPoint(), reserved, manual(former, present == null));
    }
    if (obstacle.isPresent()) {
      return new Comparison(kind, List.of(obstacle.get()));
    }

    List<Difference> differences = new ArrayList<>();
    if (present == null) {
      differences.add(Difference.closedBy("define as " + former, "it does not exist"));
      if (!dryRun) {
        libvirt.define(definition(former));
      }
    }
    if ((present == null || starts) && Files.notExists(Path.of(former.path))) {
      differences.add(Difference.closedBy("create the directory", "its directory does not exist"));
      if (!dryRun) {
        libvirt.build(name);
      }
    }
    if (wanted.autostart() && state.persistent() && !state.autostart()) {
      differences.add(Difference.closedBy("enable autostart", "it does not start with the host"));
      if (!dryRun) {
        libvirt.enableAutostart(name);
      }
    }
    if (starts) {
      differences.add(Difference.closedBy("start", "it is not active"));
      if (!dryRun) {
        libvirt.start(name);
      }
    }
    return new Comparison(kind, differences);
  }

  private Optional<Difference> mismatch(Pool former, @Nullable Pool present, List<Pool> pools) {
    String manual = "Define it yourself, with 'virsh pool-define'.";
    if (present != null) {
      return present.equals(former)
          ? Optional.empty()
          : Optional.of(
              Difference.left(
                  "it is %s, but was %s".formatted(present, former),
                  "Change it, and restart it: "
                      + new DomainAddress(uri, present.name).virsh("pool-edit")));
    }
    if (!former.type.equals(DIRECTORY)) {
      return Optional.of(
          Difference.left(
              "it is left out, because only directories are restored, and it was " + former,
              manual));
    }
    if (!StoredNetworks.NAME.matcher(former.name).matches()) {
      return Optional.of(Difference.left("it is left out, because its name is not safe", manual));
    }
    // libvirt refuses a second pool for one directory.
    return pools.stream()
        .filter(each -> each.path.equals(former.path))
        .findFirst()
        .map(other ->
            Difference.left(
                "storage pool %s has its directory %s".formatted(other.name, other.path),
                "Remove that pool with 'virsh pool-destroy' and 'virsh pool-undefine', and repeat"
                    + " the restore."));
  }

  private String manual(Pool pool, boolean missing) {
    DomainAddress address = new DomainAddress(uri, pool.name);
    String start = address.virsh("pool-start") + " && " + address.virsh("pool-autostart");
    return "If that path is right: "
        + (missing
            ? "%s dir --target %s && %s"
                .formatted(address.virsh("pool-define-as"), ShellWord.of(pool.path), start)
            : start);
  }

  /// True if a restore has defined this pool.
  static boolean isRestored(Element pool) {
    return Xml.child(pool, "uuid")
        .map(Element::getTextContent)
        .equals(Xml.child(pool, "name").map(name -> marker(name.getTextContent())));
  }

  /// A pool has no metadata, so its UUID is the marker.
  private static String marker(String name) {
    return UUID.nameUUIDFromBytes(
            ("urn:varve:restored-pool:" + name).getBytes(StandardCharsets.UTF_8))
        .toString();
  }

  /// Without permissions, libvirt leaves those of a directory alone, and creates one with its
  /// defaults.
  private static String definition(Pool pool) {
    Document document = Xml.empty();
    Element root = document.createElementNS(null, "pool");
    document.appendChild(root);
    root.setAttribute("type", DIRECTORY);
    Xml.add(root, "name").setTextContent(pool.name);
    Xml.add(root, "uuid").setTextContent(marker(pool.name));
    Xml.add(Xml.add(root, "target"), "path").setTextContent(pool.path);
    return Xml.text(root);
  }
}
