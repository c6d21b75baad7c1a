// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.image.words.ShellWord;
import io.varve.ops.machine.LibvirtDomains;
import java.nio.file.Path;

/// The addresses at which VMs are reached: `qmp:SOCKET`, `libvirt:[URI#]DOMAIN` and
/// `serve:SOCKET#DISKS`.
public final class VmAddresses {
  public static final String QMP = "qmp:";
  public static final String LIBVIRT = LibvirtDomains.SCHEME;

  private VmAddresses() {}

  /// Checks an address from a request, and normalizes the path of its monitor.
  public static String parse(String address) {
    if (address.indexOf(':') < 0) {
      throw ApiException.usage(
          "'%s' is not a VM address".formatted(address),
          "write qmp:SOCKET or libvirt:DOMAIN, or use --qmp SOCKET or --libvirt DOMAIN");
    }
    if (address.matches("(?s)(qmp|serve):[^/].*")) {
      throw ApiException.usage(
          "`address` must be an absolute path, not '%s'".formatted(address),
          "Give the full path on the server.");
    }
    return address.startsWith(QMP)
        ? QMP + Path.of(address.substring(QMP.length())).normalize()
        : address;
  }

  public static boolean isLibvirt(String address) {
    return address.startsWith(LIBVIRT);
  }

  /// The `NAME` or `URI#NAME` in a libvirt address.
  public static String domain(String address) {
    return address.substring(LIBVIRT.length());
  }

  /// The `virsh` command line that applies a subcommand to the domain at this address.
  public static String virsh(String address, String subcommand) {
    int uri = address.indexOf('#');
    String connect =
        uri < 0 ? "" : "-c %s ".formatted(ShellWord.of(address.substring(LIBVIRT.length(), uri)));
    String domain = address.substring(uri < 0 ? LIBVIRT.length() : uri + 1);
    return "virsh %s%s %s".formatted(connect, subcommand, ShellWord.of(domain));
  }
}
