// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import java.math.BigInteger;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Consecutive IPv4 or IPv6 addresses in one subnet.
final class AddressRange {
  private static final Pattern CIDR =
      Pattern.compile("((?:\\d+\\.){3}\\d+|\\p{XDigit}*:[\\p{XDigit}:]+)/(\\d{1,3})");

  private AddressRange() {}

  /// Returns the addresses with their prefix length.
  static List<String> of(String first, int count) {
    Matcher cidr = CIDR.matcher(first);
    if (!cidr.matches()) {
      throw invalid(first);
    }
    try {
      byte[] address = InetAddress.ofLiteral(cidr.group(1)).getAddress();
      int hostBits = address.length * Byte.SIZE - Integer.parseInt(cidr.group(2));
      if (hostBits < 0) {
        throw invalid(first);
      }
      if (!fits(address, hostBits, count)) {
        throw ApiException.usage(
            "the subnet does not have %s from %s on"
                .formatted(count == 1 ? "a host address" : count + " host addresses", first),
            "Choose another first address, or fewer clones.");
      }
      List<String> all = new ArrayList<>();
      while (all.size() < count) {
        all.add(InetAddress.getByAddress(address).getHostAddress() + "/" + cidr.group(2));
        increment(address);
      }
      return all;
    } catch (IllegalArgumentException | UnknownHostException _) {
      throw invalid(first);
    }
  }

  /// The first and last address of a subnet are reserved, unless it has at most two.
  private static boolean fits(byte[] address, int hostBits, int count) {
    BigInteger size = BigInteger.ONE.shiftLeft(hostBits);
    BigInteger host = new BigInteger(1, address).mod(size);
    int end = host.add(BigInteger.valueOf(count)).compareTo(size);
    return hostBits <= 1 ? end <= 0 : host.signum() > 0 && end < 0;
  }

  private static void increment(byte[] address) {
    for (int i = address.length - 1; i >= 0; i--) {
      if (++address[i] != 0) {
        return;
      }
    }
  }

  private static ApiException invalid(String text) {
    return ApiException.usage(
        "'" + text + "' is not an IP address with a prefix length", "Write it like 192.0.2.10/24.");
  }
}
