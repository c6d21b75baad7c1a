// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.ServedDisk;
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
  /// How the domain names it, such as `vda`.
  String device() {
    return Xml.child(element, "target").map(target -> target.getAttribute("dev")).orElse("");
  }

  boolean writable() {
    return Xml.child(element, "readonly").isEmpty()
        && !element.getAttribute("device").equals("cdrom");
  }

  /// What it has open at the top of its chain; empty for a drive without a medium, and for what is
  /// no file of this host.
  Optional<Path> file() {
    return fileOf(element);
  }

  /// True if its file is one of these, by whatever path.
  boolean isOneOf(List<Path> files) {
    return file().filter(own -> files.stream().anyMatch(each -> isSame(own, each))).isPresent();
  }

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

  /// What it is where it comes over NBD from a program of this host.
  Optional<ServedDisk> served() {
    return Xml.child(element, "source")
        .filter(source -> source.getAttribute("protocol").equals("nbd"))
        .flatMap(source ->
            Xml.child(source, "host")
                .map(host -> host.getAttribute("socket"))
                .filter(socket -> !socket.isEmpty())
                .map(socket ->
                    new ServedDisk(device(), source.getAttribute("name"), Path.of(socket))));
  }

  /// True if it comes from that server.
  boolean comesFrom(GivenDisk disk) {
    return served()
        .filter(own -> own.name().equals(disk.name()) && own.socket().equals(disk.socket()))
        .isPresent();
  }

  /// Lets the server give it. What is about a file goes: the server opens that.
  void takeFrom(GivenDisk disk) {
    element.setAttribute("type", "network");
    Xml.children(element, "source").forEach(element::removeChild);
    Xml.children(element, "backingStore").forEach(element::removeChild);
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
    driver.removeAttribute("io");
    if (!driver.hasAttribute("error_policy")) {
      // Where QEMU does not wait for the server, the guest is paused and meets no error.
      driver.setAttribute("error_policy", "stop");
    }
    Xml.children(driver, "metadata_cache").forEach(driver::removeChild);
  }

  /// libvirt before 9.2 drops that element without an error.
  boolean reconnects() {
    return Xml.child(element, "source")
        .flatMap(source -> Xml.child(source, "reconnect"))
        .isPresent();
  }

  /// The file takes the place of the server.
  void giveBack(GivenDisk disk) {
    Xml.children(element, "source").forEach(element::removeChild);
    pointAt(disk.files().getFirst());
  }

  /// Takes it out of the definition.
  void remove() {
    element.getParentNode().removeChild(element);
  }

  /// As an order of its own has it. A guest that runs has other places free than the definition.
  String withoutPlace() {
    Element copy = (Element) element.cloneNode(true);
    Xml.children(copy, "address").forEach(copy::removeChild);
    return Xml.text(copy);
  }

  private Element driver() {
    return Xml.child(element, "driver").orElseGet(() -> Xml.add(element, "driver"));
  }

  /// Puts a qcow2 layer at the top. The chain below is left to the headers of the layers: a domain
  /// whose definition names a base that was merged away does not start.
  void pointAt(Path layer) {
    element.setAttribute("type", "file");
    Element source = Xml.child(element, "source").orElseGet(() -> Xml.add(element, "source"));
    List.of("dev", "pool", "volume", "mode").forEach(source::removeAttribute);
    source.setAttribute("file", layer.toString());
    driver().setAttribute("type", "qcow2");
    Xml.children(element, "backingStore").forEach(element::removeChild);
  }
}
