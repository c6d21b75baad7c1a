// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.math.BigInteger;
import java.net.InetAddress;
import java.util.Optional;
import org.w3c.dom.Element;

/// The `ip` element of a network.
///
/// @param host the address that the host takes
record Subnet(InetAddress host, int prefix) {
  /// Empty if the element is not valid.
  static Optional<Subnet> of(Element ip) {
    return address(ip.getAttribute("address"))
        .map(host -> new Subnet(host, prefix(ip, host.getAddress())))
        .filter(subnet -> subnet.prefix <= 8 * subnet.host.getAddress().length);
  }

  /// Empty unless the text is a numeric address. It never asks DNS.
  static Optional<InetAddress> address(String text) {
    try {
      return text.matches("[\\p{XDigit}.:]+")
          ? Optional.of(InetAddress.ofLiteral(text))
          : Optional.empty();
    } catch (IllegalArgumentException _) {
      return Optional.empty();
    }
  }

  private static int prefix(Element ip, byte[] host) {
    if (ip.getAttribute("prefix").matches("\\d{1,3}")) {
      return Integer.parseInt(ip.getAttribute("prefix"));
    }
    // libvirt's default is the size of the address's class.
    int first = Byte.toUnsignedInt(host[0]);
    return address(ip.getAttribute("netmask"))
        .map(mask -> number(mask).bitCount())
        .orElse(host.length > 4 ? 64 : first < 128 ? 8 : first < 192 ? 16 : 24);
  }

  boolean contains(InetAddress other) {
    int length = host.getAddress().length;
    return other.getAddress().length == length
        && number(host).xor(number(other)).bitLength() <= 8 * length - prefix;
  }

  private static BigInteger number(InetAddress address) {
    return new BigInteger(1, address.getAddress());
  }

  @Override
  public String toString() {
    return host.getHostAddress() + "/" + prefix;
  }
}
