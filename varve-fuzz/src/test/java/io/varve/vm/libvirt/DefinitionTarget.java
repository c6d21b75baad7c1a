// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.vm.NewVm;
import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.Trial;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Pattern;
import org.w3c.dom.Element;
import org.w3c.dom.NamedNodeMap;

/// An untrusted libvirt definition. The domain that is built from it must name no file of the host.
public final class DefinitionTarget implements FuzzTarget {
  private static final Path DISK = Path.of("/pool/disk.qcow2");

  /// The values that may contain a slash, as `element/attribute=value`. Text has no attribute.
  private static final Pattern HARMLESS =
      Pattern.compile(
          "(title/|description/|entry/|graphics/passwd|clock/timezone)=.*"
              + "|backend/=/dev/u?random|source/(file|dev)="
              + DISK,
          Pattern.DOTALL);

  private static final String DOMAIN =
      """
      <domain type='kvm' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
      <name>vm</name><title>a/b</title><memory unit='KiB'>1024</memory><genid>1</genid>
      <os><type arch='x86_64' machine='q35'>hvm</type><loader type='pflash' secure='yes'>/l</loader></os>
      <sysinfo type='smbios'><system><entry name='uuid'>1</entry></system></sysinfo>
      <clock offset='timezone' timezone='Europe/Paris'/><seclabel type='dynamic'/>
      <features><hyperv><stimer state='on'><direct state='on'/></stimer></hyperv></features>
      <qemu:commandline><qemu:arg value='/x'/></qemu:commandline>
      <devices><emulator>/usr/bin/kvm</emulator>DEVICES
      <disk device='cdrom'><source file='/iso'/><target dev='sda'/><readonly/></disk>
      <interface type='network'><mac address='52:54:00:00:00:01'/><source network='n'/></interface>
      <serial type='pty'><source path='/dev/pts/1'/><log file='/log'/></serial>
      <channel type='unix'><source path='/a/channel/b/c'/><target type='virtio' name='n'/></channel>
      <graphics type='vnc' port='5900' listen='::1'><listen type='address'/></graphics>
      <rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>
      <tpm><backend type='emulator' version='2.0'><source path='/tpm'/></backend></tpm>
      </devices></domain>
      """;

  private static final String FILE_DISK =
      "<disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='/old'/>"
          + "<backingStore><source file='/base'/></backingStore><target dev='vda'/></disk>";

  private static final String SERVED_DISK =
      "<disk type='network' device='disk'><driver error_policy='stop'/><target dev='vda'/>"
          + "<source protocol='nbd' name='p/d'><host transport='unix' socket='/s'/></source></disk>"
          + "<disk type='vhostuser'><source path='/run/s'/><target dev='vdb'/></disk>";

  private final Sandbox sandbox;

  public DefinitionTarget(Sandbox sandbox) {
    this.sandbox = sandbox;
  }

  @Override
  public List<Seed> seeds() {
    String secret = "'file://" + sandbox.secret() + "'";
    String include = "<include xmlns='http://www.w3.org/2001/XInclude' href=" + secret + "/>";
    return List.of(
        Seed.valid("file", domain("", FILE_DISK)),
        Seed.valid("served", domain("", SERVED_DISK)),
        Seed.valid("include", domain("", FILE_DISK + include)),
        Seed.refused("dtd", domain("<!DOCTYPE domain SYSTEM " + secret + ">", FILE_DISK)),
        Seed.refused(
            "entity",
            domain("<!DOCTYPE domain [<!ENTITY e SYSTEM " + secret + ">]>", FILE_DISK + "&e;")));
  }

  private static byte[] domain(String prolog, String devices) {
    return (prolog + DOMAIN.replace("DEVICES", devices)).getBytes(UTF_8);
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    String xml = new String(input, UTF_8);
    DomainBuilder builder =
        new DomainBuilder(
            new NewVm(xml, Map.of("vda", DISK), List.of(), false, false, xml, List.of("vdb")));
    builder.identify("new", new UUID(1, 1).toString());
    builder.renewAddresses("it is a clone");
    builder.firmware(List.of(), Path.of("/pool/variables"), true);
    builder.changes();
    requireNoPath(Definition.parse(builder.definition().xml()).root());

    // The withheld items are input too, and a second restore must not put them into effect.
    builder.recordWithheld(false);
    NewVm again =
        new NewVm(builder.definition().xml(), Map.of("vda", DISK), List.of(), false, false);
    requireNoPath(new DomainBuilder(again).definition().root());
  }

  private static void requireNoPath(Element element) {
    if (element.getNamespaceURI() != null) {
      throw new AssertionError("the domain has the extension " + element.getTagName());
    }
    NamedNodeMap attributes = element.getAttributes();
    for (int i = 0; i < attributes.getLength(); i++) {
      requireNoPath(element, attributes.item(i).getNodeName(), attributes.item(i).getNodeValue());
    }
    List<Element> children = Xml.children(element);
    children.forEach(DefinitionTarget::requireNoPath);
    if (children.isEmpty()) {
      requireNoPath(element, "", element.getTextContent());
    }
  }

  private static void requireNoPath(Element element, String attribute, String value) {
    String item = element.getTagName() + "/" + attribute + "=" + value;
    if (value.contains("/") && !HARMLESS.matcher(item).matches()) {
      throw new AssertionError("the domain names a path: " + item);
    }
  }
}
