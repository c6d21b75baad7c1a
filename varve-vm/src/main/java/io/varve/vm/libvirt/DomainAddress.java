// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.image.words.ShellWord;
import java.util.regex.Pattern;

/// Where a domain is to be found.
///
/// | address | domain |
/// |---|---|
/// | `shop` | `shop` of the system's libvirt, `qemu:///system` |
/// | `qemu:///session#shop` | `shop` of the libvirt with that URI |
///
/// The name is what follows the first `#`, as it is: libvirt's URIs have no fragment, and names of
/// domains have no slash.
///
/// @param uri the URI of libvirt
/// @param domain the domain's name or UUID
record DomainAddress(String uri, String domain) {
  static final String SYSTEM = "qemu:///system";

  private static final Pattern UUID_FORM =
      Pattern.compile("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}");

  private static final String FORMS =
      "Give the name of a domain, such as libvirt:shop, or libvirt:qemu:///session#shop.";

  static DomainAddress parse(String where) throws VmException {
    if (!where.contains("://")) {
      if (where.isEmpty() || where.contains("/")) {
        throw new VmException("'" + where + "' is not a domain name", FORMS);
      }
      return new DomainAddress(SYSTEM, where);
    }
    int end = where.indexOf('#');
    if (end < 0 || end == where.length() - 1) {
      throw new VmException("'" + where + "' names no domain", FORMS);
    }
    String uri = where.substring(0, end);
    if (!isLocal(uri)) {
      throw new VmException(
          "'" + uri + "' is not the URI of a local libvirt QEMU driver",
          "Run Varve on the host where the VM runs, with an address such as"
              + " libvirt:qemu:///system#shop.");
    }
    return new DomainAddress(uri, where.substring(end + 1));
  }

  /// True for the QEMU driver on this host.
  static boolean isLocal(String uri) {
    return uri.startsWith("qemu:///") || uri.startsWith("qemu+unix:///");
  }

  /// True if [#domain] has the form of a UUID. As in virsh, it then names the domain with that
  /// UUID.
  boolean isUuid() {
    return UUID_FORM.matcher(domain).matches();
  }

  /// A virsh command on this domain, quoted for a shell.
  String virsh(String command) {
    return "virsh -c %s %s %s".formatted(ShellWord.of(uri), command, ShellWord.of(domain));
  }

  /// The shortest address without its scheme.
  @Override
  public String toString() {
    return uri.equals(SYSTEM) ? domain : uri + "#" + domain;
  }
}
