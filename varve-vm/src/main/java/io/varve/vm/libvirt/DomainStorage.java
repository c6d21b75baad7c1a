// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmStorage;
import io.varve.engine.vm.VmStorage.Snapshot;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtSnapshot;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// The disks, snapshot records and block copies of a libvirt domain.
final class DomainStorage implements VmStorage {
  /// Sends requests within the time limit of the connection.
  interface Caller {
    <T> T answer(Daemon.Call<T> call) throws VmException;
  }

  private final Domain domain;
  private final Caller caller;

  DomainStorage(Domain domain, Caller caller) {
    this.domain = domain;
    this.caller = caller;
  }

  @Override
  public List<Drive> drives() throws VmException {
    return caller.answer(() -> {
      Definition stored = new StoredDefinition(domain).read();
      List<Drive> drives = new ArrayList<>();
      for (DefinedDisk disk : domain.ofGuest().disks()) {
        disk.file().ifPresent(file -> drives.add(drive(disk, file, stored)));
      }
      return drives;
    });
  }

  static Drive drive(DefinedDisk disk, Path file, Definition stored) {
    Element lowest = disk.element();
    while (Xml.child(lowest, "backingStore").isPresent()) {
      lowest = Xml.child(lowest, "backingStore").orElseThrow();
    }
    return new Drive(
        new VmDisk(disk.device(), file, disk.writable()),
        format(disk),
        disk.chain().stream().skip(1).toList(),
        Xml.child(lowest, "source").isEmpty(),
        contains(disk, "encryption"),
        obstacle(disk, file, stored));
  }

  static String format(DefinedDisk disk) {
    return Xml.child(disk.element(), "driver")
        .map(driver -> driver.getAttribute("type"))
        .filter(type -> !type.isEmpty())
        .orElse("raw");
  }

  static boolean contains(DefinedDisk disk, String element) {
    return disk.element().getElementsByTagName(element).getLength() > 0;
  }

  private static @Nullable String obstacle(DefinedDisk disk, Path file, Definition stored) {
    String kind = disk.element().getAttribute("device");
    if (kind.equals("cdrom")) {
      return "CD-ROM";
    } else if (!kind.equals("disk")) {
      return kind + " device";
    } else if (!disk.writable()) {
      return "read-only";
    } else if (contains(disk, "shareable")) {
      return "shareable";
    } else if (contains(disk, "transient")) {
      return "transient";
    } else if (contains(disk, "slices")) {
      return "part of a file";
    }
    // libvirt updates the stored definition at a switch only if it has the same file.
    boolean same = stored.disk(disk.device()).filter(it -> it.isOneOf(List.of(file))).isPresent();
    return same ? null : Drive.NOT_STORED;
  }

  @Override
  public List<Snapshot> snapshots() throws VmException {
    return caller.answer(() -> {
      List<Snapshot> snapshots = new ArrayList<>();
      for (LibvirtSnapshot each : domain.calls().snapshots()) {
        try (each) {
          snapshots.add(snapshot(Xml.parse(each.xml()).getDocumentElement(), each.current()));
        }
      }
      snapshots.sort(Comparator.comparing(Snapshot::taken).thenComparing(Snapshot::name));
      return snapshots;
    });
  }

  private Snapshot snapshot(Element root, boolean current) throws LibvirtException {
    String definition = Xml.child(root, "domain").map(Xml::text).orElse(null);
    Definition then = definition == null ? null : domain.parse(definition);
    List<Member> members = new ArrayList<>();
    for (Element element : Xml.descendants(root, "disks", "disk")) {
      String kind = element.getAttribute("snapshot");
      String device = element.getAttribute("name");
      Optional<DefinedDisk> disk = then == null ? Optional.empty() : then.disk(device);
      if (kind.equals("internal") || kind.equals("external")) {
        members.add(
            new Member(
                device,
                kind.equals("internal"),
                disk.flatMap(DefinedDisk::file).orElse(null),
                disk.map(DomainStorage::format).orElse(""),
                overlays(root, device)));
      }
    }
    return new Snapshot(
        text(root, "name"),
        text(root, "description"),
        Instant.ofEpochSecond(Long.parseLong(text(root, "creationTime").strip())),
        Xml.child(root, "parent").map(parent -> text(parent, "name")).orElse(null),
        current,
        text(root, "state").equals("shutoff"),
        Xml.child(root, "memory")
            .filter(it -> !it.getAttribute("snapshot").equals("no"))
            .isPresent(),
        definition == null ? null : DisplayPasswords.forStorage(Xml.withSingleQuotes(definition)),
        members,
        Xml.child(root, "memory")
            .map(memory -> memory.getAttribute("file"))
            .filter(file -> !file.isEmpty())
            .map(Path::of)
            .orElse(null),
        then != null
            && then.disks().stream()
                .filter(DefinedDisk::writable)
                .allMatch(disk ->
                    members.stream().anyMatch(each -> each.device().equals(disk.device()))));
  }

  private static List<Path> overlays(Element snapshot, String device) {
    return Stream.of("disks", "revertDisks")
        .flatMap(list -> Xml.descendants(snapshot, list, "disk").stream())
        .filter(disk -> disk.getAttribute("name").equals(device))
        .flatMap(disk -> new DefinedDisk(disk).file().stream())
        .toList();
  }

  @Override
  public byte[] memoryHeader(String definition) {
    return SavedImage.header(definition, 0);
  }

  private static String text(Element parent, String child) {
    return Xml.child(parent, child).map(Element::getTextContent).orElse("");
  }

  @Override
  public void forgetSnapshot(String name) throws VmException {
    caller.answer(() ->
        new SnapshotRecords(domain)
            .find(name, record -> record.delete(LibvirtSnapshot.DELETE_RECORD)));
  }

  @Override
  public Map<Path, String> filesOfOtherVms() throws VmException {
    return caller.answer(() -> {
      Map<Path, String> files = new LinkedHashMap<>();
      for (String uuid : domain.connection().domainUuids()) {
        try (LibvirtDomain other = domain.connection().domainByUuid(uuid)) {
          if (!uuid.equals(domain.calls().uuid())) {
            String name = other.name();
            for (int flags : List.of(0, LibvirtDomain.XML_INACTIVE)) {
              for (DefinedDisk disk : domain.parse(other.xml(flags)).disks()) {
                disk.chain().forEach(file -> files.putIfAbsent(file, name));
              }
            }
          }
        } catch (LibvirtException e) {
          // A domain that was undefined since the listing has no files.
          if (e.code() != LibvirtException.NO_DOMAIN) {
            throw e;
          }
        }
      }
      return files;
    });
  }

  @Override
  public @Nullable String copyObstacle(String device) throws VmException {
    return caller
        .answer(() -> {
          Definition running = domain.now();
          long version = domain.connection().libraryVersion();
          return running
              .disk(device)
              .flatMap(disk -> new BlockGraph(running, disk).copyObstacle(version));
        })
        .orElse(null);
  }

  /// libvirt attaches the target's backing files only at the pivot. Writes are not mirrored
  /// synchronously for that reason: a partial write would fill the rest of its cluster with zeros.
  @Override
  public void startCopy(String device, Path target, boolean shallow) throws VmException {
    caller.answer(() -> {
      DefinedDisk disk =
          domain
              .now()
              .disk(device)
              .orElseThrow(() ->
                  new VmException("'%s' has no disk %s".formatted(domain.name(), device), ""));
      Document document = Xml.empty();
      Element destination = document.createElementNS(null, "disk");
      document.appendChild(destination);
      SnapshotXml.switchTo(destination, disk, target);
      domain.calls().blockCopy(device, Xml.text(document), shallow);
      return true;
    });
  }

  @Override
  public @Nullable Copy copyOf(String device) throws VmException {
    return caller.answer(() -> copy(device)).orElse(null);
  }

  /// libvirt reports a size of 1 for a job that has none yet.
  @Override
  public boolean hasBlockJob(String device) throws VmException {
    return caller.answer(
        () -> domain.calls().blockJob(device).total() > 0 || copy(device).isPresent());
  }

  private Optional<Copy> copy(String device) throws LibvirtException {
    Element mirror =
        domain.now().disk(device).flatMap(disk -> Xml.child(disk.element(), "mirror")).orElse(null);
    if (mirror == null || !mirror.getAttribute("job").equals("copy")) {
      return Optional.empty();
    }
    String ready = mirror.getAttribute("ready");
    LibvirtDomain.JobProgress progress = domain.calls().blockJob(device);
    return Optional.of(
        new Copy(
            Path.of(mirror.getAttribute("file")),
            ready.equals("yes"),
            ready.equals("abort") || ready.equals("pivot"),
            progress.done(),
            progress.total()));
  }

  @Override
  public void endCopy(String device, boolean pivot) throws VmException {
    caller.answer(() -> {
      domain.calls().endBlockJob(device, pivot);
      return true;
    });
  }

  @Override
  public void pruneAccessRules() throws VmException {
    caller.answer(() -> {
      Optional<Path> rules = AppArmorProfile.rulesOf(domain.now());
      if (rules.isPresent()) {
        new AppArmorProfile(domain, rules.get()).regenerate();
      }
      return true;
    });
  }
}
