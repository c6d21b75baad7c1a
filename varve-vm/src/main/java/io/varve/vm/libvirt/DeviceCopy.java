// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.util.List;
import java.util.Set;
import org.w3c.dom.Element;

/// Gives a clone its own host resources for each device, or drops the device. Only the kinds and
/// back ends listed here are kept, so one that a later libvirt adds is dropped and reported.
record DeviceCopy(CloneEdits edits) {
  private static final String EXCLUSIVE = "only one VM can use it";

  /// Character device back ends that libvirt or QEMU creates for each VM.
  private static final Set<String> PRIVATE_BACKENDS =
      Set.of("pty", "null", "vc", "stdio", "spicevmc", "spiceport", "qemu-vdagent", "dbus");

  /// Network interface types that any number of VMs can use.
  private static final Set<String> SHARED_NETWORKS =
      Set.of("network", "bridge", "direct", "ethernet", "user", "mcast", "null");

  void edit(Element device) {
    String type = device.getAttribute("type");
    switch (device.getLocalName()) {
      case "disk", "emulator", "controller", "video", "sound", "watchdog", "hub", "memballoon" -> {}
      case "panic", "iommu", "redirfilter", "nvram", "crypto" -> {}
      case "interface" -> network(device, type);
      case "graphics" -> graphics(device, type);
      case "serial", "parallel", "console", "channel" -> port(device);
      case "redirdev" -> dropIf(!ownBackend(device, "redirdev"), device);
      case "smartcard" -> smartcard(device);
      case "rng" -> randomNumbers(device);
      case "tpm" -> tpm(device);
      case "vsock" -> vsock(device);
      case "filesystem" -> filesystem(device, type);
      case "input" -> dropIf(type.equals("passthrough") || type.equals("evdev"), device);
      case "memory" -> dropIf(!Xml.descendants(device, "source", "path").isEmpty(), device);
      case "audio" -> edits.ownPath(device, "path", "audio file");
      case "hostdev", "lease", "shmem", "pstore" -> dropIf(true, device);
      default -> edits.drop(device, device.getTagName(), "Varve does not know this kind of device");
    }
  }

  private void dropIf(boolean exclusive, Element device) {
    if (exclusive) {
      edits.drop(device, describe(device), EXCLUSIVE);
    }
  }

  /// The kind of device, and the first attribute that tells it apart from others.
  private static String describe(Element device) {
    String kind = device.getLocalName();
    for (Element element : List.of(Xml.child(device, "target").orElse(device), device)) {
      for (String name : List.of("name", "dir", "port", "type", "model")) {
        if (element.hasAttribute(name)) {
          return kind + " " + element.getAttribute(name);
        }
      }
    }
    return kind;
  }

  private void network(Element card, String type) {
    String item =
        "interface " + Xml.child(card, "mac").map(mac -> mac.getAttribute("address")).orElse(type);
    boolean passt = has(card, "backend", "type", "passt");
    if (!(SHARED_NETWORKS.contains(type) || passt)
        || has(card, "source", "mode", "passthrough")
        || has(card, "target", "managed", "no")) {
      edits.drop(card, item, "only one VM can use its " + type + " connection");
      return;
    }
    Xml.remove(card, "mac");
    for (Element target : Xml.children(card, "target")) {
      card.removeChild(target);
      edits.changed(item, "automatic tap device instead of " + target.getAttribute("dev"));
    }
    for (Element port : Xml.descendants(card, "virtualport", "parameters")) {
      List.of("interfaceid", "instanceid").forEach(port::removeAttribute);
    }
    for (Element forward : Xml.children(card, "portForward")) {
      edits.drop(forward, "port forwarding of " + item, EXCLUSIVE);
    }
    for (String name : List.of("ip", "route")) {
      for (Element address : Xml.descendants(card, "source", name)) {
        edits.drop(address, "host " + name + " of " + item, EXCLUSIVE);
      }
    }
    for (Element parameter : Xml.descendants(card, "filterref", "parameter")) {
      if (List.of("MAC", "IP", "IPV6").contains(parameter.getAttribute("name"))) {
        String address = parameter.getAttribute("value");
        edits.drop(parameter, "filter parameter " + address, "it is the original's address");
      }
    }
    Xml.children(card, "backend").forEach(each -> edits.ownPath(each, "logFile", item + " log"));
  }

  private void graphics(Element graphics, String type) {
    String item = "graphics " + type;
    if (isFixed(graphics, "port") || isFixed(graphics, "tlsPort")) {
      List.of("port", "tlsPort").forEach(graphics::removeAttribute);
      graphics.setAttribute("autoport", "yes");
      edits.changed(item, "automatic port");
    }
    if (isFixed(graphics, "websocket")) {
      graphics.setAttribute("websocket", "-1");
      edits.changed(item, "automatic WebSocket port");
    }
    edits.ownPath(graphics, "socket", item);
    Xml.children(graphics, "listen").forEach(listen -> edits.ownPath(listen, "socket", item));
    if (type.equals("dbus") && graphics.hasAttribute("address")) {
      graphics.removeAttribute("address");
      edits.changed(item, "private bus");
    }
  }

  private static boolean isFixed(Element graphics, String port) {
    return graphics.getAttribute(port).matches("[1-9]\\d*");
  }

  /// A port whose host side cannot be duplicated gets a pty, so the guest's hardware is unchanged.
  private void port(Element port) {
    String item = describe(port);
    if (ownBackend(port, item)) {
      return;
    }
    if (has(port, "target", "type", "guestfwd")) {
      edits.drop(port, item, EXCLUSIVE);
      return;
    }
    edits.changed(item, "pty instead of " + port.getAttribute("type"));
    port.setAttribute("type", "pty");
    Xml.remove(port, "source");
    Xml.remove(port, "protocol");
  }

  /// Gives a character device its own files and sockets. Returns false if its back end is a host
  /// resource that cannot be duplicated.
  private boolean ownBackend(Element device, String item) {
    Xml.children(device, "log").forEach(log -> edits.ownPath(log, "file", item + " log"));
    String type = device.getAttribute("type");
    if (type.equals("file") || (type.equals("unix") && !has(device, "source", "mode", "connect"))) {
      Xml.children(device, "source").forEach(source -> edits.ownPath(source, "path", item));
      return true;
    }
    return PRIVATE_BACKENDS.contains(type);
  }

  private void smartcard(Element card) {
    boolean emulated = card.getAttribute("mode").equals("host-certificates");
    dropIf(!emulated && !ownBackend(card, "smartcard"), card);
  }

  /// An entropy daemon serves many clients; only what QEMU itself binds or writes is exclusive.
  private void randomNumbers(Element rng) {
    for (Element backend : Xml.children(rng, "backend")) {
      boolean client =
          has(backend, "source", "mode", "connect") && !has(backend, "source", "mode", "bind");
      if (backend.getAttribute("model").equals("egd")) {
        dropIf(!ownBackend(backend, "rng") && !client, rng);
      }
    }
  }

  /// Without a `source`, libvirt stores the state under the UUID of the domain.
  private void tpm(Element tpm) {
    if (has(tpm, "backend", "type", "emulator")) {
      Xml.children(tpm, "backend").forEach(backend -> Xml.remove(backend, "source"));
      edits.changed("tpm", "new and empty; keys sealed to the original do not work");
    } else {
      edits.drop(tpm, "tpm", EXCLUSIVE);
    }
  }

  private void vsock(Element vsock) {
    for (Element cid : Xml.children(vsock, "cid")) {
      if (!cid.getAttribute("auto").equals("yes")) {
        edits.changed("vsock", "automatic address instead of " + cid.getAttribute("address"));
      }
      cid.setAttribute("auto", "yes");
      cid.removeAttribute("address");
    }
  }

  /// An external virtiofsd serves one VM.
  private void filesystem(Element share, String type) {
    if (Xml.children(share, "source").stream().anyMatch(source -> source.hasAttribute("socket"))) {
      edits.drop(share, describe(share), EXCLUSIVE);
    } else if (!type.equals("ram") && Xml.child(share, "readonly").isEmpty()) {
      edits.drop(share, describe(share), "writable, and not cloned");
    }
  }

  private static boolean has(Element parent, String child, String attribute, String value) {
    return Xml.children(parent, child).stream()
        .anyMatch(each -> each.getAttribute(attribute).equals(value));
  }
}
