// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.ApiException;
import io.varve.ops.cluster.Member;
import io.varve.server.http.ListeningSocket;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Where a member listens: on four consecutive ports of one IP address.
record NodeAddress(String ip, int port) {
  static final int DEFAULT_PORT = 7440;
  private static final int PORTS = 4;

  static NodeAddress of(Member member) {
    return new NodeAddress(member.address(), member.port());
  }

  /// @throws ApiException if it is not an address that another host could connect to
  static NodeAddress parse(String ip, @Nullable Integer port) {
    String cure = "Give an IP address of this host that the other hosts can reach: ip address";
    InetAddress address;
    try {
      address = InetAddress.ofLiteral(ip);
    } catch (IllegalArgumentException _) {
      throw ApiException.usage("`address`: '" + ip + "' is not an IP address", cure);
    }
    if (address.isAnyLocalAddress() || address.isMulticastAddress() || ip.contains("%")) {
      throw ApiException.usage("`address`: other hosts cannot connect to " + ip, cure);
    }
    int first = Objects.requireNonNullElse(port, DEFAULT_PORT);
    if (first < 1 || first > 65536 - PORTS) {
      throw ApiException.usage("`port` must be between 1 and " + (65536 - PORTS), null);
    }
    return new NodeAddress(address.getHostAddress(), first);
  }

  InetSocketAddress api() {
    return socket(0);
  }

  InetSocketAddress streams() {
    return socket(1);
  }

  URI apiUrl() {
    return url(0);
  }

  URI etcdClientUrl() {
    return url(2);
  }

  URI etcdPeerUrl() {
    return url(3);
  }

  /// @throws ApiException if the address is not this host's, or a port is in use
  void requireFree() {
    requireLocal();
    for (int offset = 0; offset < PORTS; offset++) {
      bind(
          socket(offset),
          url(offset).getRawAuthority(),
          "Set `port` to the first of four free ports.");
    }
  }

  /// @throws ApiException if the address is not this host's
  void requireLocal() {
    bind(
        new InetSocketAddress(InetAddress.ofLiteral(ip), 0),
        ip,
        "Give one of this host's addresses: ip address");
  }

  private static void bind(InetSocketAddress address, String text, String cure) {
    try {
      ListeningSocket.tcp(address).close();
    } catch (IOException e) {
      throw ClusterProblems.refused(
          "address-unusable", "cannot listen on " + text + ": " + e.getMessage(), cure);
    }
  }

  private InetSocketAddress socket(int offset) {
    return new InetSocketAddress(InetAddress.ofLiteral(ip), port + offset);
  }

  private URI url(int offset) {
    return URI.create(
        "https://" + (ip.contains(":") ? "[" + ip + "]" : ip) + ":" + (port + offset));
  }

  @Override
  public String toString() {
    return apiUrl().getRawAuthority();
  }
}
