// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.w3c.dom.Element;

/// A `disk` in the definition of a domain.
///
/// @param element the XML, which this changes in place
record DefinedDisk(Element element) {
  /// Attributes of `driver` that do not apply to an NBD export.
  private static final List<String> FILE_ONLY = List.of("io", "discard_no_unref");

  /// How the domain names it, such as `vda`.
  String device() {
    return Xml.child(element, "target").map(target -> target.getAttribute("dev")).orElse("");
  }

  boolean writable() {
    return Xml.child(element, "readonly").isEmpty()
        && !element.getAttribute("device").equals("cdrom");
  }

  /// True if the guest writes to it, and it is to be left out of snapshots. libvirt marks every
  /// vhost-user disk, so only the mark from before Varve served it counts.
  boolean isMarkedNoSnapshot() {
    Optional<Element> settings =
        isVhost()
            ? served().flatMap(disk -> new SavedDiskSettings(element).find(disk.name()))
            : Optional.of(element);
    return writable()
        && settings.filter(each -> each.getAttribute("snapshot").equals("no")).isPresent();
  }

  boolean isRemovable() {
    return List.of("cdrom", "floppy").contains(element.getAttribute("device"));
  }

  /// The top of its backing chain; empty for a drive without a medium and for a remote disk.
  Optional<Path> file() {
    return fileOf(element);
  }

  /// True if its file is one of these, by whatever path.
  boolean isOneOf(List<Path> files) {
    return file().filter(own -> files.stream().anyMatch(each -> isSame(own, each))).isPresent();
  }

  /// A file that was deleted or cannot be examined equals only its own path.
  private static boolean isSame(Path one, Path other) {
    try {
      return Files.isSameFile(one, other);
    } catch (IOException _) {
      return false;
    }
  }

  /// The files of its chain, as far as the definition names them, newest first.
  List<Path> chain() {
    List<Path> files = new ArrayList<>();
    Optional<Element> layer = Optional.of(element);
    while (layer.isPresent()) {
      fileOf(layer.get()).ifPresent(files::add);
      layer = Xml.child(layer.get(), "backingStore");
    }
    return files;
  }

  private static Optional<Path> fileOf(Element layer) {
    return Xml.child(layer, "source")
        .map(source ->
            source.getAttribute(layer.getAttribute("type").equals("block") ? "dev" : "file"))
        .filter(name -> !name.isEmpty())
        .map(Path::of)
        .or(() -> Xml.child(layer, "source").flatMap(Volumes::file));
  }

  /// Present if it is an NBD export on a unix socket, or has a vhost-user socket of Varve.
  Optional<ServedDisk> served() {
    if (isVhost()) {
      return Xml.child(element, "source")
          .flatMap(source -> ServedDisk.ofVhost(device(), Path.of(source.getAttribute("path"))));
    }
    return Xml.child(element, "source")
        .filter(source -> source.getAttribute("protocol").equals("nbd"))
        .flatMap(source ->
            Xml.child(source, "host")
                .map(host -> host.getAttribute("socket"))
                .filter(socket -> !socket.isEmpty())
                .map(socket ->
                    new ServedDisk(
                        device(), source.getAttribute("name"), Path.of(socket), writable())));
  }

  boolean isVhost() {
    return element.getAttribute("type").equals("vhostuser");
  }

  /// True if it comes from that server, over either protocol.
  boolean comesFrom(GivenDisk disk) {
    return served()
        .filter(own -> own.name().equals(disk.name()) && own.nbdSocket().equals(disk.nbdSocket()))
        .isPresent();
  }

  /// Switches the disk to the server's export. Settings that libvirt accepts only for a qcow2 file
  /// are saved for [#giveBack].
  ///
  /// @throws VmException if it cannot be a vhost-user disk
  void takeFrom(GivenDisk disk) throws VmException {
    if (served().isPresent() && isVhost() != disk.isVhost()) {
      giveBack(disk.files().getFirst());
    }
    if (file().isPresent()) {
      new SavedDiskSettings(element).save(disk.name(), disk.isVhost());
    }
    if (disk.isVhost()) {
      VhostSettings.apply(this, disk.socket());
      return;
    }
    element.setAttribute("type", "network");
    Xml.remove(element, "source");
    Xml.remove(element, "backingStore");
    Element source = Xml.add(element, "source");
    source.setAttribute("protocol", "nbd");
    source.setAttribute("name", disk.name());
    Element host = Xml.add(source, "host");
    host.setAttribute("transport", "unix");
    host.setAttribute("socket", disk.socket().toString());
    Xml.add(source, "reconnect")
        .setAttribute("delay", Integer.toString(GivenDisk.PATIENCE_SECONDS));
    Element driver = driver();
    driver.setAttribute("type", "raw");
    if (!driver.hasAttribute("error_policy")) {
      // If QEMU does not wait for the server, the guest is paused instead of getting I/O errors.
      driver.setAttribute("error_policy", "stop");
    }
    FILE_ONLY.forEach(driver::removeAttribute);
    Xml.remove(driver, "metadata_cache");
  }

  /// True unless QEMU bypasses the host's page cache.
  boolean isCached() {
    return !List.of("none", "directsync").contains(driver().getAttribute("cache"));
  }

  /// Makes a served disk connect to another socket.
  void useSocket(Path socket) {
    if (isVhost()) {
      Xml.children(element, "source")
          .forEach(source -> source.setAttribute("path", socket.toString()));
    }
    Xml.descendants(element, "source", "host")
        .forEach(host -> host.setAttribute("socket", socket.toString()));
  }

  /// libvirt before 9.2 drops that element without an error.
  boolean reconnects() {
    return Xml.child(element, "source")
        .flatMap(source -> Xml.child(source, "reconnect"))
        .isPresent();
  }

  /// The inverse of [#takeFrom]. Changes made to the disk in the meantime are kept.
  ///
  /// @param file the active layer, which may differ from the file before [#takeFrom]
  void giveBack(Path file) {
    String export = served().orElseThrow().name();
    boolean vhost = isVhost();
    Xml.remove(element, "source");
    SavedDiskSettings saved = new SavedDiskSettings(element);
    pointAt(file);
    Optional<DefinedDisk> before = saved.find(export).map(DefinedDisk::new);
    if (vhost) {
      VhostSettings.restore(this, before.orElse(null));
    }
    before.ifPresent(settings -> restore(settings, file));
    saved.delete(export);
    new SharedMemory(element.getOwnerDocument().getDocumentElement()).restoreIfUnused();
  }

  private void restore(DefinedDisk before, Path file) {
    takeFileSettings(before);
    boolean block = before.element.getAttribute("type").equals("block");
    element.setAttribute("type", block ? "block" : "file");
    Xml.child(element, "source")
        .orElseThrow()
        .setAttribute(block ? "dev" : "file", file.toString());
    Element driver = driver();
    Element old = before.driver();
    if (old.hasAttribute("type")) {
      driver.setAttribute("type", old.getAttribute("type"));
    }
    for (String name : FILE_ONLY) {
      if (old.hasAttribute(name) && !driver.hasAttribute(name)) {
        driver.setAttribute(name, old.getAttribute(name));
      }
    }
    // libvirt rejects native I/O if the cache mode has been changed to a buffered one.
    if (driver.getAttribute("io").equals("native") && isCached()) {
      driver.removeAttribute("io");
    }
    if (!old.hasAttribute("error_policy") && driver.getAttribute("error_policy").equals("stop")) {
      driver.removeAttribute("error_policy");
    }
  }

  /// Copies the source and the metadata cache size, which libvirt stores per file.
  void takeFileSettings(DefinedDisk other) {
    Xml.remove(element, "source");
    Xml.children(other.element, "source").forEach(source -> Xml.addCopy(element, source));
    Xml.remove(driver(), "metadata_cache");
    Xml.descendants(other.element, "driver", "metadata_cache")
        .forEach(cache -> Xml.addCopy(driver(), cache));
  }

  /// Takes the storage of another disk: its source and format, and how they are accessed.
  void takeSource(DefinedDisk other, boolean withBackingFiles) {
    element.setAttribute("type", other.element.getAttribute("type"));
    driver()
        .setAttribute(
            "type",
            other.driver().hasAttribute("type") ? other.driver().getAttribute("type") : "raw");
    for (String name : List.of("source", "backingStore", "encryption", "auth")) {
      Xml.remove(element, name);
      if (withBackingFiles || !name.equals("backingStore")) {
        Xml.children(other.element, name).forEach(child -> Xml.addCopy(element, child));
      }
    }
  }

  /// Removes the disk from the definition.
  void remove() {
    served().ifPresent(disk -> new SavedDiskSettings(element).delete(disk.name()));
    element.getParentNode().removeChild(element);
    new SharedMemory(element.getOwnerDocument().getDocumentElement()).restoreIfUnused();
  }

  /// For hot-plugging: without the address, which may be taken in the running VM.
  String withoutAddress() {
    Element copy = (Element) element.cloneNode(true);
    Xml.children(copy, "address").forEach(copy::removeChild);
    return Xml.text(copy);
  }

  Element driver() {
    return Xml.child(element, "driver").orElseGet(() -> Xml.add(element, "driver"));
  }

  /// Puts a qcow2 layer at the top. The backing chain is left to the layers' headers, because a
  /// domain does not start if its definition names a backing file that was merged.
  void pointAt(Path layer) {
    boolean same = isOneOf(List.of(layer));
    element.setAttribute("type", "file");
    Element source = Xml.child(element, "source").orElseGet(() -> Xml.add(element, "source"));
    if (!same) {
      // These describe the previous file.
      source.removeAttribute("fdgroup");
      Xml.remove(source, "slices");
      Xml.remove(source, "encryption");
      Xml.remove(element, "encryption");
      Xml.remove(element, "auth");
    }
    List.of("dev", "pool", "volume", "mode").forEach(source::removeAttribute);
    source.setAttribute("file", layer.toString());
    driver().setAttribute("type", "qcow2");
    Xml.children(element, "backingStore").forEach(element::removeChild);
  }
}
