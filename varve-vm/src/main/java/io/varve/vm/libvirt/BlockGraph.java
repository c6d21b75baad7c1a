// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.w3c.dom.Element;
import org.w3c.dom.NamedNodeMap;
import org.w3c.dom.NodeList;

/// Decides from a live definition whether the nodes that libvirt has built in QEMU for a disk allow
/// a snapshot or a block copy. Asking QEMU would mark the domain as tainted.
///
/// A snapshot inserts a node directly above the image, so only the way the image was opened
/// matters. A pivot also depends on everything above it, and therefore needs known settings.
record BlockGraph(Definition domain, DefinedDisk disk) {
  /// Older versions pivot the filter instead of the image. The guest then uses the copy, while the
  /// detached filter keeps the old file open for writing.
  private static final long KEEPS_FILTERS = 11_003_000;

  private static final String QEMU = "http://libvirt.org/schemas/domain/qemu/1.0";
  private static final Pattern NODE_NAME =
      Pattern.compile("libvirt-(\\d+-(format|storage|slice)|CoR-)");

  /// The children of these elements in libvirt 12.8's schema, with `@` before attributes.
  private static final Map<String, Set<String>> KNOWN =
      Map.of(
          "disk",
          names(
              """
              @type @device @model @rawio @sgio @snapshot acpi address alias auth backenddomain
              backingStore blockio boot driver encryption geometry iotune mirror product readonly
              serial shareable source target throttlefilters transient vendor wwn
              """),
          "driver",
          names(
              """
              @name @type @ats @cache @copy_on_read @detect_zeroes @discard @discard_no_unref
              @error_policy @event_idx @io @ioeventfd @iommu @iothread @packed @page_per_vq
              @queue_size @queues @rerror_policy iothreads metadata_cache statistics
              """),
          "source",
          names(
              """
              @dev @fdgroup @file @index @mode @pool @startupPolicy @volume dataStore encryption
              reservations seclabel slices
              """));

  private static Set<String> names(String text) {
    return Set.of(text.strip().split("\\s+"));
  }

  /// Why the disk cannot get an overlay, as a predicate of the disk.
  Optional<String> snapshotObstacle() {
    String format = disk.driver().getAttribute("type");
    if (!format.equals("qcow2")
        && disk.file().filter(file -> file.resolveSibling("").endsWith("layers")).isPresent()) {
      return Optional.of("is opened as '%s', and not as a qcow2 image".formatted(format));
    }
    return imageObstacle();
  }

  /// QEMU could not reopen such an image read-only, or would not see it grow in a merge.
  private Optional<String> imageObstacle() {
    if (!Xml.descendants(disk.element(), "source", "slices").isEmpty()) {
      return Optional.of("has <slices>");
    }
    return Xml.child(disk.element(), "source")
        .filter(source -> source.hasAttribute("fdgroup"))
        .map(_ -> "has a file descriptor from an fdgroup");
  }

  /// Why a block copy cannot switch the disk, as a predicate of the disk.
  ///
  /// @param version of the daemon, such as 9_000_000
  Optional<String> copyObstacle(long version) {
    if (Xml.children(disk.element(), "target").stream()
        .anyMatch(target -> target.getAttribute("bus").equals("sd"))) {
      return Optional.of("is on the bus 'sd', where libvirt has no block jobs");
    }
    if (isNodeUsedByHand()) {
      return Optional.of("may be part of a block graph from <qemu:commandline> or <qemu:override>");
    }
    return imageObstacle()
        .or(() ->
            filter()
                .filter(_ -> version < KEEPS_FILTERS)
                .map("has %s, which a block copy supports only from libvirt 11.3"::formatted))
        .or(() -> unknownSetting().map("has the setting %s, which Varve does not know"::formatted));
  }

  private Optional<String> filter() {
    return disk.driver().getAttribute("copy_on_read").equals("on")
        ? Optional.of("copy_on_read='on'")
        : Xml.child(disk.element(), "throttlefilters").map(_ -> "<throttlefilters>");
  }

  /// True if an argument for QEMU names a node of libvirt, or a device is given another drive.
  private boolean isNodeUsedByHand() {
    NodeList elements = domain.root().getElementsByTagNameNS(QEMU, "*");
    return IntStream.range(0, elements.getLength())
        .mapToObj(i -> (Element) elements.item(i))
        .anyMatch(each ->
            NODE_NAME.matcher(each.getAttribute("value")).find()
                || (each.getLocalName().equals("property")
                    && each.getAttribute("name").equals("drive")));
  }

  private Optional<String> unknownSetting() {
    return Stream.concat(Stream.of(disk.element()), Xml.children(disk.element()).stream())
        .flatMap(BlockGraph::unknownSettings)
        .findFirst();
  }

  private static Stream<String> unknownSettings(Element element) {
    Set<String> known = KNOWN.get(element.getTagName());
    if (known == null) {
      return Stream.empty();
    }
    NamedNodeMap attributes = element.getAttributes();
    return Stream.concat(
            IntStream.range(0, attributes.getLength())
                .mapToObj(i -> "@" + attributes.item(i).getNodeName()),
            Xml.children(element).stream().map(Element::getTagName))
        .filter(name -> !known.contains(name))
        .map(name -> element.getTagName() + "/" + name);
  }
}
