// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.ffi.libvirt.LibvirtException;

/// What a caller is told where libvirt returned an error.
final class Refusal {
  private Refusal() {}

  /// libvirt refused, or the connection broke off and nobody can tell.
  static VmException of(Domain domain, LibvirtException e) {
    if (e.code() == LibvirtException.NO_DOMAIN) {
      return new VmGoneException("libvirt has no domain '" + domain.name() + "' any more", e);
    }
    try {
      domain.calls().state();
    } catch (LibvirtException _) {
      return new NoAnswerException("libvirt stopped responding: " + e.getMessage(), e);
    }
    return new VmException(
        "libvirt refused for '" + domain.name() + "': " + e.getMessage(), cure(e), e);
  }

  static String cure(LibvirtException e) {
    return switch (e.code()) {
      case LibvirtException.AUTH_FAILED,
          LibvirtException.AUTH_CANCELLED,
          LibvirtException.AUTH_UNAVAILABLE,
          LibvirtException.ACCESS_DENIED,
          LibvirtException.OPERATION_DENIED ->
          "Run Varve as root, or as a user in the group libvirt.";
      case LibvirtException.AGENT_UNRESPONSIVE ->
          "Check that qemu-guest-agent is running in the guest, or omit --quiesce.";
      case LibvirtException.ARGUMENT_UNSUPPORTED ->
          "Give the domain a channel named org.qemu.guest_agent.0, or omit --quiesce.";
      default -> "";
    };
  }
}
