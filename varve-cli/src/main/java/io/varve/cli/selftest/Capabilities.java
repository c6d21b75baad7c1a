// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.io.IOException;
import java.io.StringReader;
import java.util.ArrayList;
import java.util.List;
import javax.xml.xpath.XPathExpressionException;
import javax.xml.xpath.XPathFactory;
import javax.xml.xpath.XPathNodes;
import org.jspecify.annotations.Nullable;
import org.xml.sax.InputSource;

/// What the test needs from `virsh capabilities`.
///
/// @param domainTypes those that can run an x86-64 guest
/// @param securityModels the active security drivers, such as `apparmor` and `dac`
/// @param qemuUser as `+UID:+GID`; empty for a daemon that is not privileged
record Capabilities(
    String architecture, List<String> domainTypes, List<String> securityModels, String qemuUser) {
  static Capabilities parse(String xml) throws IOException {
    return new Capabilities(
        String.join("", select(xml, "host/cpu/arch")),
        select(xml, "guest[os_type='hvm']/arch[@name='x86_64']/domain/@type"),
        select(xml, "host/secmodel/model"),
        String.join("", select(xml, "host/secmodel[model='dac']/baselabel[1]")));
  }

  private static List<String> select(String xml, String path) throws IOException {
    try {
      XPathNodes nodes =
          XPathFactory.newInstance()
              .newXPath()
              .evaluateExpression(
                  "/capabilities/" + path,
                  new InputSource(new StringReader(xml)),
                  XPathNodes.class);
      List<String> texts = new ArrayList<>();
      nodes.forEach(node -> texts.add(node.getTextContent()));
      return texts;
    } catch (XPathExpressionException e) {
      throw new IOException("cannot parse libvirt's capabilities: " + e.getMessage(), e);
    }
  }

  boolean isPrivileged() {
    return securityModels.contains("dac");
  }

  /// @param wanted null for KVM if libvirt offers it
  Accelerator choose(@Nullable Accelerator wanted) {
    if (domainTypes.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the test's guest is an x86 program, and libvirt has no QEMU for it on this %s host"
              .formatted(architecture),
          "Install qemu-system-x86_64 (the package qemu-system-x86 on Debian, Ubuntu and Fedora).");
    }
    boolean kvm = domainTypes.contains(Accelerator.KVM.domainType());
    if (wanted == Accelerator.KVM && !kvm) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "libvirt offers no KVM for the test's x86 guest on this %s host".formatted(architecture),
          "Emulate the guest with --accel tcg.");
    }
    return wanted != null ? wanted : kvm ? Accelerator.KVM : Accelerator.TCG;
  }
}
