// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// The CPUs, NUMA nodes and huge pages of a host, which a definition may be tied to.
///
/// @param capabilities the root of libvirt's capabilities
record HostResources(Element capabilities) {
  private static final Pattern RANGE = Pattern.compile("(\\^?)(\\d{1,5})(?:-(\\d{1,5}))?");

  /// The size of a page that is not huge, at most, in KiB.
  private static final long BASE_PAGE = 64;

  private static final Map<String, Long> KIB_PER_UNIT =
      Map.of("", 1L, "KiB", 1L, "MiB", 1L << 10, "GiB", 1L << 20);

  /// Withholds the pinning and the huge pages that this host cannot provide.
  void withholdMissing(DomainBuilder builder) {
    Element domain = builder.definition().root();
    List<Element> nodes = Xml.descendants(capabilities, "host", "topology", "cells", "cell");
    BitSet cpus =
        ids(nodes.stream().flatMap(node -> Xml.descendants(node, "cpus", "cpu").stream()));
    String noCpus = "this host lacks some of these CPUs";
    if (!has(cpus, Xml.children(domain, "vcpu").stream(), "cpuset")) {
      builder.withhold("vcpu/@cpuset", noCpus);
    }
    if (!has(cpus, settings(domain, "cputune"), "cpuset")) {
      builder.withhold("cputune", noCpus);
    }
    if (!has(ids(nodes.stream()), settings(domain, "numatune"), "nodeset")) {
      builder.withhold("numatune", "this host lacks some of these NUMA nodes");
    }
    if (!Xml.descendants(domain, "memoryBacking", "hugepages").stream()
        .allMatch(pages -> hasHugePages(nodes, pages, domain))) {
      builder.withhold("memoryBacking/hugepages", "this host has too few huge pages");
    }
  }

  private static Stream<Element> settings(Element domain, String name) {
    return Xml.children(domain, name).stream().flatMap(each -> Xml.children(each).stream());
  }

  private static BitSet ids(Stream<Element> elements) {
    BitSet ids = new BitSet();
    elements.forEach(each -> parse(each.getAttribute("id")).ifPresent(ids::or));
    return ids;
  }

  private static boolean has(BitSet present, Stream<Element> settings, String attribute) {
    return settings
        .filter(each -> each.hasAttribute(attribute))
        .map(each -> parse(each.getAttribute(attribute)))
        .allMatch(set -> set.isPresent() && set.get().stream().allMatch(present::get));
  }

  /// A list such as `1-4,^3,6`; empty if it is malformed.
  private static Optional<BitSet> parse(String list) {
    BitSet set = new BitSet();
    for (String word : list.split(",", -1)) {
      Matcher range = RANGE.matcher(word.strip());
      if (!range.matches()) {
        return Optional.empty();
      }
      int first = Integer.parseInt(range.group(2));
      int last = range.group(3) == null ? first : Integer.parseInt(range.group(3));
      if (last < first) {
        return Optional.empty();
      }
      set.set(first, last + 1, range.group(1).isEmpty());
    }
    return Optional.of(set);
  }

  /// Counts the reserved pages, whether or not other VMs use them now.
  private static boolean hasHugePages(List<Element> nodes, Element wanted, Element domain) {
    List<Long> sizes =
        Xml.children(wanted, "page").stream()
            .map(page -> kib(page, page.getAttribute("size")))
            .toList();
    List<Element> reserved =
        nodes.stream()
            .flatMap(node -> Xml.children(node, "pages").stream())
            .filter(pages -> number(pages.getTextContent()) > 0)
            .filter(
                pages -> sizes.isEmpty() ? size(pages) > BASE_PAGE : sizes.contains(size(pages)))
            .toList();
    long memory =
        Xml.child(domain, "memory").map(each -> kib(each, each.getTextContent())).orElse(0L);
    return reserved.stream().map(HostResources::size).toList().containsAll(sizes)
        && reserved.stream().mapToLong(pages -> size(pages) * number(pages.getTextContent())).sum()
            >= Math.max(memory, 1);
  }

  private static long size(Element pages) {
    return kib(pages, pages.getAttribute("size"));
  }

  private static long kib(Element element, String value) {
    return number(value) * KIB_PER_UNIT.getOrDefault(element.getAttribute("unit"), 0L);
  }

  private static long number(String text) {
    return text.strip().matches("\\d{1,12}") ? Long.parseLong(text.strip()) : 0;
  }
}
