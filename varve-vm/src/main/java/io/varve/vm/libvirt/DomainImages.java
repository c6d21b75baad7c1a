// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmImages;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// Implements [VmImages] for the domain of one address.
record DomainImages(DomainAddress address, DomainFactory factory) implements VmImages {
  private static final String FILE = "file ";

  @Override
  public Optional<String> uuidOf(String definition) throws VmException {
    try {
      return DomainBuilder.uuidOf(Definition.parse(definition).root());
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
  }

  @Override
  public List<Image> stored(String xml, boolean trusted) throws VmException {
    return factory.call(
        "restore",
        connection -> {
          Map<String, ImageComments.Entry> comments = ImageComments.read(xml);
          List<Image> images = new ArrayList<>();
          for (DefinedDisk disk : Volumes.resolve(Definition.parse(xml), connection).disks()) {
            ImageComments.Entry comment = comments.get(disk.device());
            boolean volume = disk.element().getAttribute("type").equals("volume");
            Path file = disk.file().orElse(volume && comment != null ? comment.file() : null);
            DefinedDisk source =
                file == null || (trusted && disk.file().isPresent()) ? disk : plain(disk, file);
            images.add(image(disk, file, comment, source));
          }
          return images;
        });
  }

  /// A disk with nothing but the source's path and format. A volume whose storage pool is missing
  /// becomes a file.
  private static DefinedDisk plain(DefinedDisk disk, Path file) {
    Document document = Xml.empty();
    Element element = document.createElementNS(null, "disk");
    document.appendChild(element);
    Element source = Xml.add(element, "source");
    String type = disk.element().getAttribute("type");
    if (type.equals("volume") && disk.file().isPresent()) {
      Element original = Xml.child(disk.element(), "source").orElseThrow();
      List.of("pool", "volume")
          .forEach(name -> source.setAttribute(name, original.getAttribute(name)));
    } else {
      type = type.equals("block") ? type : "file";
      source.setAttribute(type.equals("block") ? "dev" : "file", file.toString());
    }
    element.setAttribute("type", type);
    Xml.add(element, "driver").setAttribute("type", DomainStorage.format(disk));
    return new DefinedDisk(element);
  }

  private static Image image(
      DefinedDisk disk,
      @Nullable Path file,
      ImageComments.@Nullable Entry comment,
      DefinedDisk source) {
    Element lowest = disk.element();
    while (Xml.child(lowest, "backingStore").isPresent()) {
      lowest = Xml.child(lowest, "backingStore").orElseThrow();
    }
    return new Image(
        AllowList.printable(disk.device()),
        file,
        AllowList.printable(DomainStorage.format(disk)),
        disk.element().getAttribute("type").equals("block"),
        disk.writable(),
        disk.chain().stream().skip(1).toList(),
        Xml.child(lowest, "source").isEmpty(),
        obstacle(disk, file),
        comment == null ? null : comment.owner(),
        Xml.text(source.element()),
        comment == null ? null : comment.mountPoint());
  }

  private static @Nullable String obstacle(DefinedDisk disk, @Nullable Path file) {
    if (DomainStorage.contains(disk, "encryption")) {
      return "is encrypted";
    }
    if (file == null || DomainStorage.contains(disk, "host")) {
      return "is not a local image, so another host may be using it";
    }
    if (DomainStorage.contains(disk, "shareable")
        || disk.element().getAttribute("device").equals("lun")) {
      return "may have other writers";
    }
    if (Stream.of("slices", "dataStore").anyMatch(each -> DomainStorage.contains(disk, each))) {
      return "is not one whole file";
    }
    return List.of("raw", "qcow2").contains(DomainStorage.format(disk))
        ? null
        : "is neither raw nor qcow2";
  }

  @Override
  public List<Image> present() throws VmException {
    List<Image> images = new ArrayList<>();
    factory.onDomain(
        "inspect",
        domain ->
            domain.parse(domain.calls().xml(LibvirtDomain.XML_INACTIVE)).disks().stream()
                .filter(disk -> Xml.child(disk.element(), "source").isPresent())
                .forEach(disk -> images.add(image(disk, disk.file().orElse(null), null, disk))));
    return images;
  }

  /// The log outlasts the domain, and a start that has failed on a lost image.
  @Override
  public Stop lastStop(String uuid) throws VmException {
    return factory.call(
        "inspect",
        connection -> {
          Stop stop = Stop.OTHER;
          if (connection.domainUuids().contains(uuid)) {
            try (LibvirtDomain calls = connection.domainByUuid(uuid)) {
              stop = LastStop.of(new Domain(calls.name(), address.uri(), connection, calls));
            }
          }
          return stop == Stop.OTHER ? LastStop.logged(address.uri(), address.domain(), uuid) : stop;
        });
  }

  @Override
  public boolean enforcesGuards() throws VmException {
    return InstalledHook.isCurrent(address.uri());
  }

  private Path records() throws IOException {
    return StartRecord.folder(
        address.uri(),
        factory.call("inspect", connection -> StateFolders.of(address.uri(), connection)));
  }

  private Path record(UUID vm) throws IOException {
    return records().resolve("restore-" + vm);
  }

  @Override
  public Optional<Guard> guard(UUID vm) throws IOException {
    Path record = record(vm);
    if (Files.notExists(record)) {
      return Optional.empty();
    }
    List<Path> files =
        Files.readAllLines(record).stream()
            .filter(line -> line.startsWith(FILE))
            .map(line -> Path.of(line.substring(FILE.length())))
            .toList();
    return Optional.of(new Guard(record, files, enforcesGuards()));
  }

  /// A hook of an earlier release takes the files for former images, and refuses the start too.
  @Override
  public void forbidStart(UUID vm, String name, String uuid, List<Path> files) throws IOException {
    StringBuilder text =
        new StringBuilder(
            "uuid %s\nname %s\nvm %s\nrestore unfinished\n"
                .formatted(uuid, address.domain(), name));
    files.forEach(file -> text.append(FILE).append(file).append('\n'));
    StateFolders.install(text.toString().getBytes(StandardCharsets.UTF_8), record(vm));
  }

  @Override
  public void allowStart(UUID vm) throws IOException {
    Path record = record(vm);
    if (Files.exists(record)) {
      Directories.delete(record);
    }
  }

  /// The file gets its second name first, so a crash loses nothing.
  @Override
  public Optional<Path> setMemoryAside() throws IOException {
    boolean saved =
        factory.call(
            "inspect",
            connection -> {
              try (LibvirtDomain calls = LibvirtLink.lookUp(connection, address)) {
                return calls.hasManagedSave();
              }
            });
    if (!saved) {
      return Optional.empty();
    }
    Path folder = records().resolveSibling("qemu/save");
    Path file = folder.resolve(address.domain() + ".save");
    Path aside = folder.resolve(file.getFileName() + ".before-restore");
    for (int i = 2; Files.exists(aside) && !Files.isSameFile(aside, file); i++) {
      aside = folder.resolve(file.getFileName() + ".before-restore-" + i);
    }
    if (Files.notExists(aside)) {
      Files.createLink(aside, file);
    }
    Directories.flush(folder);
    factory.onDomain("remove the managed save of", domain -> domain.calls().removeManagedSave());
    Directories.flush(folder);
    return Optional.of(aside);
  }

  @Override
  public void dropBackingFiles(List<String> devices) throws VmException {
    factory.onDomain(
        "define",
        domain -> {
          StoredDefinition stored = new StoredDefinition(domain);
          Definition definition = stored.read();
          List<DefinedDisk> overlays =
              definition.disks().stream()
                  .filter(disk -> devices.contains(disk.device()) && disk.chain().size() > 1)
                  .toList();
          overlays.forEach(disk -> Xml.remove(disk.element(), "backingStore"));
          if (!overlays.isEmpty()) {
            stored.write(definition);
          }
        });
  }
}
