// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

/// How QEMU runs the guest.
public enum Accelerator {
  KVM("kvm"),
  TCG("qemu");

  private final String domainType;

  Accelerator(String domainType) {
    this.domainType = domainType;
  }

  /// libvirt's name for it.
  String domainType() {
    return domainType;
  }
}
