// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/// A libvirt daemon of this host. Its address never comes from another host.
record LocalLibvirt(String uri) {
  private static final String SYSTEM = "qemu:///system";
  private static final String SCHEME = "libvirt:";

  /// The one that receives VMs: `LIBVIRT_DEFAULT_URI`, as for `virsh`, or else the system's.
  static LocalLibvirt ofServer(Map<String, String> environment) {
    return new LocalLibvirt(environment.getOrDefault("LIBVIRT_DEFAULT_URI", SYSTEM));
  }

  /// The one that has the domain with this address.
  static LocalLibvirt ofGuest(String address) {
    int hash = address.indexOf('#');
    return new LocalLibvirt(hash < 0 ? SYSTEM : address.substring(SCHEME.length(), hash));
  }

  /// The address of a domain.
  String address(String identity) {
    String id = UUID.fromString(identity).toString();
    return SCHEME + (uri.equals(SYSTEM) ? id : uri + "#" + id);
  }

  /// The URI that a client opens once it is connected to the [#socket].
  String name() {
    return parameter("name").orElse("qemu://" + URI.create(uri).getPath());
  }

  /// Prefers the modular daemon, as libvirt's library does.
  Path socket(Map<String, String> environment) {
    Optional<String> given = parameter("socket");
    if (given.isPresent()) {
      return Path.of(given.get());
    }
    Path folder = Path.of("/run/libvirt");
    if ("/session".equals(URI.create(uri).getPath())) {
      String cache = environment.getOrDefault("HOME", "") + "/.cache";
      folder = Path.of(environment.getOrDefault("XDG_RUNTIME_DIR", cache), "libvirt");
    }
    Path modular = folder.resolve("virtqemud-sock");
    return Files.exists(modular) ? modular : folder.resolve("libvirt-sock");
  }

  private Optional<String> parameter(String name) {
    return Stream.ofNullable(URI.create(uri).getRawQuery())
        .flatMap(query -> Arrays.stream(query.split("&")))
        .filter(pair -> pair.startsWith(name + "="))
        .map(pair -> URLDecoder.decode(pair.substring(name.length() + 1), UTF_8))
        .findFirst();
  }
}
