// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Kind;
import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;
import org.w3c.dom.NamedNodeMap;
import org.w3c.dom.Node;

/// Builds a domain from the parts of an untrusted definition that describe only the guest's own
/// hardware. Everything else is left out and reported, including what a later libvirt adds.
///
/// [DomainBuilder] adds the name, the identity, the firmware and the disks' files afterwards.
final class AllowList {
  /// No commas, slashes or equals signs, which could add a path or an option to QEMU's arguments.
  private static final Pattern PLAIN = Pattern.compile("[\\w .:+@-]{0,200}");

  /// One element for each line: its path below `domain`, then its attributes. An indented line
  /// continues the previous one, and `*` stands for any device.
  ///
  /// | Word | Meaning |
  /// |---|---|
  /// | `name` | an attribute with a [#PLAIN] value |
  /// | `name=regex` | an attribute with such a value |
  /// | `name!regex` | the same, and the element is left out if it has another value |
  /// | `-name` | an attribute that libvirt generates again; not reported |
  /// | `#` | the element's text, in the same forms |
  /// | `-` | the whole element is generated again; not reported |
  private static final String RULES =
      """
      name -
      uuid -
      resource -
      genid -#
      title #=.*
      description #=.*
      memory unit dumpCore #
      currentMemory unit #
      maxMemory unit slots #
      memoryBacking
      memoryBacking/source type!memfd|anonymous
      memoryBacking/access mode
      memoryBacking/allocation mode
      memoryBacking/discard
      memoryBacking/nosharepages
      memoryBacking/hugepages
      memoryBacking/hugepages/page size unit nodeset=[\\d,^-]+
      memtune
      memtune/hard_limit unit #
      memtune/soft_limit unit #
      memtune/swap_hard_limit unit #
      blkiotune
      blkiotune/weight #
      vcpu current placement=static cpuset=[\\d,^-]+ #
      cputune
      cputune/vcpupin vcpu cpuset![\\d,^-]+
      cputune/emulatorpin cpuset![\\d,^-]+
      cputune/iothreadpin iothread cpuset![\\d,^-]+
      cputune/shares #
      cputune/period #
      cputune/quota #
      cputune/global_period #
      cputune/global_quota #
      numatune
      numatune/memory mode placement!static nodeset![\\d,^-]+
      numatune/memnode cellid mode nodeset![\\d,^-]+
      vcpus
      vcpus/vcpu id enabled hotpluggable order
      iothreads #
      iothreadids
      iothreadids/iothread id
      sysinfo type!smbios
      sysinfo/bios
      sysinfo/bios/entry name #=.*
      sysinfo/system
      sysinfo/system/entry name #=.*
      sysinfo/baseBoard
      sysinfo/baseBoard/entry name #=.*
      sysinfo/chassis
      sysinfo/chassis/entry name #=.*
      sysinfo/oemStrings
      sysinfo/oemStrings/entry #=.*
      os -firmware
      os/type arch machine #!hvm
      os/firmware -
      os/loader -
      os/nvram -
      os/varstore -
      os/boot dev
      os/bootmenu enable timeout
      os/bios useserial rebootTimeout
      os/smbios mode!emulate|sysinfo
      features
      features/acpi
      features/apic eoi
      features/pae
      features/hap state
      features/pmu state
      features/ps2 state
      features/vmport state
      features/vmcoreinfo state
      features/pvspinlock state
      features/gic version
      features/ioapic driver
      features/smm state
      features/smm/tseg unit #
      features/kvm
      features/kvm/hidden state
      features/kvm/hint-dedicated state
      features/kvm/poll-control state
      features/viridian
      features/privnet
      features/hyperv mode
      features/hyperv/* state retries value
      features/hyperv/stimer/direct state
      cpu mode match check migratable
      cpu/model fallback vendor_id #
      cpu/vendor #
      cpu/topology sockets dies clusters cores threads
      cpu/feature policy name
      cpu/cache level mode
      cpu/maxphysaddr mode bits limit
      cpu/numa
      cpu/numa/cell id cpus=[\\d,^-]+ memory unit memAccess discard
      cpu/numa/cell/distances
      cpu/numa/cell/distances/sibling id value
      clock offset adjustment basis timezone=[\\w+-]+(/[\\w+-]+){0,8}
      clock/timer name tickpolicy present track frequency mode
      on_poweroff #!destroy|restart|preserve
      on_reboot #!destroy|restart|preserve
      on_crash #!destroy|restart|preserve
      pm
      pm/suspend-to-mem enabled
      pm/suspend-to-disk enabled
      devices
      devices/*/alias -
      devices/*/boot order
      devices/*/acpi index
      devices/*/address type domain bus slot function multifunction controller target unit port
        iobase irq reg cssid ssid devno base
      devices/disk -type device!disk|cdrom|floppy model snapshot
      devices/disk/source -
      devices/disk/backingStore -
      devices/disk/mirror -
      devices/disk/driver name=qemu -type cache io discard detect_zeroes error_policy
        rerror_policy queues queue_size iothread ioeventfd event_idx discard_no_unref iommu packed
      devices/disk/driver/metadata_cache
      devices/disk/driver/metadata_cache/max_size unit #
      devices/disk/target dev bus tray removable rotation_rate dpofua
      devices/disk/readonly
      devices/disk/serial #
      devices/disk/wwn #
      devices/disk/vendor #
      devices/disk/product #
      devices/disk/geometry cyls heads secs trans
      devices/disk/blockio logical_block_size physical_block_size discard_granularity
      devices/disk/iotune
      devices/disk/iotune/* #
      devices/controller type index model ports vectors
      devices/controller/model name
      devices/controller/serial #
      devices/controller/target chassis chassisNr port busNr index hotplug
      devices/controller/master startport
      devices/controller/driver queues iothread iommu packed
      devices/controller/pcihole64 unit #
      devices/interface type!network|bridge|direct
      devices/interface/mac address
      devices/interface/source network portgroup bridge dev mode=bridge -portid
      devices/interface/target -
      devices/interface/model type
      devices/interface/driver name queues rx_queue_size tx_queue_size iommu packed
      devices/interface/link state
      devices/interface/mtu size
      devices/interface/rom enabled bar
      devices/interface/port isolated
      devices/interface/vlan trunk
      devices/interface/vlan/tag id nativeMode
      devices/interface/virtualport type!openvswitch
      devices/interface/virtualport/parameters -
      devices/interface/filterref filter
      devices/interface/filterref/parameter name value
      devices/interface/bandwidth
      devices/interface/bandwidth/* average peak burst floor
      devices/serial type=pty|null
      devices/serial/target type port
      devices/serial/target/model name
      devices/console type=pty|null -tty
      devices/console/target type port
      devices/channel type!unix|pty|spicevmc|qemu-vdagent
      devices/channel/target type!virtio name -state
      devices/input type!mouse|tablet|keyboard bus model
      devices/graphics type!vnc|spice -port -tlsPort -autoport keymap passwd=.* passwdValidTo
        listen=127\\.0\\.0\\.1|::1
      devices/graphics/listen type!address|none address!127\\.0\\.0\\.1|::1 -fromConfig
        -autoGenerated
      devices/graphics/image compression
      devices/graphics/jpeg compression
      devices/graphics/zlib compression
      devices/graphics/playback compression
      devices/graphics/streaming mode
      devices/graphics/mouse mode
      devices/graphics/clipboard copypaste
      devices/graphics/filetransfer enable
      devices/graphics/gl enable!no
      devices/video
      devices/video/model type ram vram vram64 vgamem heads primary edid
        device=virtio-(vga|gpu)
      devices/video/model/resolution x y
      devices/video/model/acceleration accel3d!no accel2d
      devices/sound model
      devices/sound/codec type
      devices/sound/audio id
      devices/audio id type!none|spice
      devices/redirdev bus type!spicevmc
      devices/redirfilter
      devices/redirfilter/usbdev class vendor product version allow
      devices/smartcard mode!passthrough type!spicevmc
      devices/hub type
      devices/watchdog model action=reset|shutdown|poweroff|pause|none|inject-nmi
      devices/memballoon model autodeflate freePageReporting
      devices/memballoon/stats period
      devices/rng model
      devices/rng/rate bytes period
      devices/rng/backend model!random|builtin #=(/dev/u?random)?
      devices/tpm model
      devices/tpm/backend type!emulator version -persistent_state
      devices/tpm/backend/active_pcr_banks
      devices/tpm/backend/active_pcr_banks/*
      devices/tpm/backend/profile -
      devices/panic model
      devices/iommu model
      devices/iommu/driver intremap caching_mode eim iotlb aw_bits xtsup passthrough
      devices/memory model!dimm
      devices/memory/target
      devices/memory/target/size unit #
      devices/memory/target/node #
      """;

  /// Devices that are useless without this child.
  private static final Map<String, String> NEEDS =
      Map.of("tpm", "backend", "rng", "backend", "channel", "target", "disk", "target");

  private static final String TEXT = "#";
  static final String REASON = "not known to be safe on this host";
  private static final Map<String, Rule> DOMAIN = parse(RULES);

  private record Rule(Map<String, Pattern> values, Set<String> decisive, Set<String> generated) {}

  private final List<Rejected> rejected = new ArrayList<>();

  private final Map<String, Rule> byPath;

  private final PresentParts present;

  private AllowList(Map<String, Rule> byPath, PresentParts present) {
    this.byPath = byPath;
    this.present = present;
  }

  /// @param node an element or an attribute of the untrusted document
  record Rejected(Node node, String description) {
    VmCloneChange change() {
      return new VmCloneChange(Kind.DROPPED, printable(description), REASON);
    }
  }

  /// @param domain a new document
  /// @param dropped what it does not have
  record Result(Element domain, List<Rejected> dropped) {}

  static Result apply(Element untrusted) {
    return apply(untrusted, PresentParts.NONE);
  }

  /// @param present these parts are copied as they are
  static Result apply(Element untrusted, PresentParts present) {
    AllowList list = new AllowList(DOMAIN, present);
    var document = Xml.empty();
    Element domain = document.createElementNS(null, "domain");
    document.appendChild(domain);
    domain.setAttribute("type", untrusted.getAttribute("type").equals("qemu") ? "qemu" : "kvm");
    Xml.children(untrusted).forEach(child -> list.copy(child, domain, "", ""));
    return new Result(domain, List.copyOf(list.rejected));
  }

  /// Like [#apply], for another kind of document.
  ///
  /// @param rules in the form of [#RULES]
  /// @param target receives the children that are allowed
  /// @return what it does not get
  static List<VmCloneChange> copyAllowed(String rules, Element untrusted, Element target) {
    AllowList list = new AllowList(parse(rules), PresentParts.NONE);
    Xml.children(untrusted).forEach(child -> list.copy(child, target, "", ""));
    return list.rejected.stream().map(Rejected::change).toList();
  }

  /// @param path of the parent, with a final slash
  /// @param owner the description of the parent, for the report
  private void copy(Element source, Element parent, String path, String owner) {
    if (present.has(source)) {
      Xml.addCopy(parent, source);
      return;
    }
    String name = source.getLocalName();
    Rule rule = source.getNamespaceURI() == null ? rule(path, name) : null;
    if (rule != null && rule.generated.contains("")
        || isGeneratedSource(source)
        || isDefault(source)) {
      return;
    }
    if (path.isEmpty() && source.getTagName().equals("metadata")) {
      Xml.children(source).forEach(entry -> metadata(entry, parent));
      return;
    }
    Map<String, String> values = values(source);
    if (rule == null
        || !rule.decisive.stream().allMatch(key -> allows(rule, key, values))
        || isOtherMacvtap(source)) {
      report(source, owner + describe(source));
      return;
    }
    Element copy = Xml.add(parent, name);
    String item = name.equals("devices") ? "" : owner + label(source) + ": ";
    values.forEach((key, value) -> {
      if (rule.generated.contains(key) && !isFixedPort(source, key)) {
        return;
      }
      if (!allows(rule, key, values)) {
        report(
            key.equals(TEXT) ? source : source.getAttributeNode(key),
            item + (key.equals(TEXT) ? "" : key + "=") + value);
      } else if (key.equals(TEXT)) {
        copy.setTextContent(value);
      } else {
        copy.setAttribute(key, value);
      }
    });
    Xml.children(source).forEach(child -> copy(child, copy, path + name + "/", item));
    String needed = path.equals("devices/") ? NEEDS.get(name) : null;
    if (needed != null && Xml.child(copy, needed).isEmpty()) {
      parent.removeChild(copy);
      report(source, label(source));
    }
  }

  private void metadata(Element entry, Element domain) {
    Element copy = ListedMetadata.copy(entry, domain.getOwnerDocument()).orElse(null);
    if (copy == null) {
      report(entry, "metadata " + entry.getTagName());
    } else {
      Xml.child(domain, "metadata").orElseGet(() -> Xml.add(domain, "metadata")).appendChild(copy);
    }
  }

  /// In bridge mode, macvtap gives the guest what a bridge does. The other modes take a device from
  /// the host, or depend on its switch.
  private static boolean isOtherMacvtap(Element element) {
    if (!element.getTagName().equals("interface")
        || !element.getAttribute("type").equals("direct")) {
      return false;
    }
    List<Element> sources = Xml.children(element, "source");
    return sources.size() != 1
        || sources.getFirst().getNamespaceURI() != null
        || !sources.getFirst().getAttribute("mode").equals("bridge")
        || !sources.getFirst().getAttribute("dev").matches("[\\w.:+@-]{1,127}");
  }

  /// True for an element that only repeats what libvirt chooses without it.
  private static boolean isDefault(Element element) {
    return switch (element.getTagName()) {
      case "emulator" -> isPackagedEmulator(element.getTextContent().strip());
      case "seclabel" ->
          element.getAttribute("type").equals("dynamic")
              && Xml.child(element, "baselabel").isEmpty();
      default -> false;
    };
  }

  static boolean isPackagedEmulator(String program) {
    String packaged = "/usr/(bin|libexec)/(qemu-system-\\w+|qemu-kvm|kvm)";
    try {
      return program.matches(packaged)
          || Path.of(program).toRealPath().toString().matches(packaged);
    } catch (IOException | InvalidPathException _) {
      // This host does not have it, which the caller reports.
      return false;
    }
  }

  private static boolean isFixedPort(Element element, String attribute) {
    return (attribute.equals("port") || attribute.equals("tlsPort"))
        && !element.getAttribute("autoport").equals("yes")
        && !element.getAttribute(attribute).equals("-1");
  }

  /// The pty or the agent's socket that libvirt had chosen for a running domain.
  private static boolean isGeneratedSource(Element element) {
    return element.getLocalName().equals("source")
        && element.getAttribute("path").matches("/dev/pts/\\d+|.*/channel/(target/)?[^/]+/[^/]+");
  }

  private @Nullable Rule rule(String path, String name) {
    return Stream.of(path + name, path + "*", path.replaceFirst("/[^/]+/$", "/*/") + name)
        .map(byPath::get)
        .filter(Objects::nonNull)
        .findFirst()
        .orElse(null);
  }

  private static boolean allows(Rule rule, String key, Map<String, String> values) {
    Pattern allowed = rule.values.get(key);
    String value = values.get(key);
    // libvirt's default for a missing type may be one that is not allowed.
    return allowed != null
        && (value == null ? !key.equals("type") : allowed.matcher(value).matches());
  }

  /// The attributes, and the text of an element without children.
  static Map<String, String> values(Element element) {
    Map<String, String> values = new TreeMap<>();
    NamedNodeMap attributes = element.getAttributes();
    for (int i = 0; i < attributes.getLength(); i++) {
      Node attribute = attributes.item(i);
      if (!attribute.getNodeName().startsWith("xmlns")) {
        values.put(attribute.getNodeName(), attribute.getNodeValue());
      }
    }
    if (Xml.children(element).isEmpty() && !element.getTextContent().isBlank()) {
      values.put(TEXT, element.getTextContent().strip());
    }
    return values;
  }

  static String label(Element element) {
    String device = Xml.child(element, "target").map(each -> each.getAttribute("dev")).orElse("");
    return element.getTagName() + (element.getLocalName().equals("disk") ? " " + device : "");
  }

  /// The element's name, and the values that identify it.
  private static String describe(Element element) {
    Stream<Element> parts =
        Stream.concat(Stream.of(element), Xml.children(element, "source").stream());
    return Stream.concat(
            Stream.of(label(element)), parts.flatMap(part -> values(part).values().stream()))
        .collect(Collectors.joining(" "));
  }

  private void report(Node node, String description) {
    rejected.add(new Rejected(node, description));
  }

  /// Untrusted text, made safe and short enough for a terminal.
  static String printable(String text) {
    String line = text.replaceAll("[\\p{Cc}\\p{Cf}]+", " ").strip();
    return line.length() > 120 ? line.substring(0, 117) + "..." : line;
  }

  private static Map<String, Rule> parse(String text) {
    Map<String, Rule> rules = new HashMap<>();
    for (String line : text.replace("\n  ", " ").lines().toList()) {
      List<String> words = List.of(line.split(" "));
      Rule rule = new Rule(new HashMap<>(), new HashSet<>(), new HashSet<>());
      for (String word : words.subList(1, words.size())) {
        String[] parts = word.split("[=!]", 2);
        if (word.startsWith("-")) {
          rule.generated.add(word.substring(1));
        } else {
          rule.values.put(
              parts[0], parts.length == 1 ? PLAIN : Pattern.compile(parts[1], Pattern.DOTALL));
        }
        if (word.startsWith(parts[0] + "!")) {
          rule.decisive.add(parts[0]);
        }
      }
      rules.put(words.getFirst(), rule);
    }
    return Map.copyOf(rules);
  }
}
