// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.ffi.libvirt.LibvirtException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Where displays listen.
///
/// A stored definition can be defined by hand, without the password or the `qemu.conf` that
/// protected a display. Such a display is therefore stored without listeners. A comment after the
/// XML records each one, as `varve: listener DISPLAY TYPE PLACE` with a URL-encoded place.
final class DisplayListeners {
  static final String LOCALHOST = "127.0.0.1";

  private static final Pattern LOOPBACK = Pattern.compile("127(\\.\\d{1,3}){3}|::1|localhost");
  private static final Pattern COMMENT =
      Pattern.compile("<!-- varve: listener (\\w+) (address|network|socket|none)(?: (\\S+))? -->");

  /// A `listen` element.
  ///
  /// @param place the attribute that is named like the type; empty if libvirt chooses it
  private record Listener(String type, String place) {
    boolean isLocal() {
      return List.of("socket", "none").contains(type)
          || (type.equals("address") && LOOPBACK.matcher(place).matches());
    }

    String describe() {
      if (type.equals("network")) {
        return "network " + place;
      }
      return place.isEmpty() ? "the address in qemu.conf" : place;
    }
  }

  private DisplayListeners() {}

  /// Where other hosts may reach a display; empty if they cannot.
  static Optional<String> exposure(Element display) {
    List<Listener> all = new ArrayList<>(of(display));
    if (display.hasAttribute("listen")) {
      all.add(new Listener("address", display.getAttribute("listen")));
    }
    return all.stream().filter(each -> !each.isLocal()).map(Listener::describe).findFirst();
  }

  /// The TLS and WebSocket ports use the same address.
  static void bindToLocalhost(Element display) {
    replace(display, List.of(new Listener("address", LOCALHOST)));
  }

  /// Removes the listeners of a display that had a password, or that names a place on the network.
  /// It remains usable through libvirt, which authenticates its clients.
  ///
  /// @return the comments that record them; empty if the display is unchanged
  static String close(Element display, boolean hadPassword) {
    List<Listener> listeners = of(display);
    if (listeners.stream()
        .allMatch(each ->
            hadPassword ? each.type.equals("none") : each.isLocal() || each.place.isEmpty())) {
      return "";
    }
    String type = display.getAttribute("type");
    if (type.equals("rdp")) {
      // libvirt requires an address for it.
      bindToLocalhost(display);
    } else {
      replace(display, List.of(new Listener("none", "")));
    }
    return listeners.stream()
        .map(each -> "%s %s %s".formatted(type, each.type, encode(each.place)).strip())
        .map("<!-- varve: listener %s -->\n"::formatted)
        .collect(Collectors.joining());
  }

  /// Parses a stored definition, and undoes [#close]. The result is as untrusted as the text.
  static Definition reopen(String xml) throws LibvirtException {
    Definition definition = Definition.parse(xml);
    String tail = xml.substring(Math.max(0, xml.lastIndexOf("</domain>")));
    Map<String, List<Listener>> recorded;
    try {
      recorded =
          COMMENT
              .matcher(tail)
              .results()
              .collect(
                  Collectors.groupingBy(
                      comment -> comment.group(1),
                      Collectors.mapping(
                          comment -> new Listener(comment.group(2), decode(comment.group(3))),
                          Collectors.toList())));
    } catch (IllegalArgumentException e) {
      throw new LibvirtException(LibvirtException.XML_ERROR, "a comment is malformed: " + e);
    }
    for (Element display : Xml.descendants(definition.root(), "devices", "graphics")) {
      List<Listener> listeners = recorded.remove(display.getAttribute("type"));
      if (listeners != null) {
        replace(display, listeners);
      }
    }
    return definition;
  }

  /// libvirt's migratable XML may have only the older attributes of the display.
  private static List<Listener> of(Element display) {
    List<Listener> listeners = new ArrayList<>();
    for (Element listen : Xml.children(display, "listen")) {
      String type = listen.getAttribute("type");
      listeners.add(new Listener(type, listen.getAttribute(type)));
    }
    if (listeners.isEmpty()) {
      listeners.add(
          display.hasAttribute("socket")
              ? new Listener("socket", display.getAttribute("socket"))
              : new Listener("address", display.getAttribute("listen")));
    }
    return listeners;
  }

  private static void replace(Element display, List<Listener> listeners) {
    List.of("listen", "socket").forEach(display::removeAttribute);
    Xml.remove(display, "listen");
    for (Listener each : listeners) {
      Element listen = Xml.add(display, "listen");
      listen.setAttribute("type", each.type);
      if (!each.place.isEmpty()) {
        listen.setAttribute(each.type, each.place);
      }
    }
  }

  /// A comment must not contain two hyphens in a row.
  private static String encode(String place) {
    return URLEncoder.encode(place, UTF_8)
        .replace("%2F", "/")
        .replace("%3A", ":")
        .replace("--", "%2D%2D");
  }

  private static String decode(@Nullable String word) {
    return word == null ? "" : AllowList.printable(URLDecoder.decode(word, UTF_8));
  }
}
