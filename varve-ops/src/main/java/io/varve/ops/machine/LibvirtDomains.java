// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.machine;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.protection.Domain;
import io.varve.engine.VarveException;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Finds the libvirt connection and the domain that a request means.
///
/// The system's libvirt comes first, because a name without a URI has always meant that one, and
/// still does in stored addresses. virsh's default connection is used if the system's is
/// unreachable or lacks the domain. Callers store the result, so that the timer and the server do
/// not depend on the environment of the command.
public record LibvirtDomains(OperationContext context) {
  public static final String SCHEME = "libvirt:";

  /// True if an address is that of a domain with this name, on any connection.
  public static boolean isAt(String address, String domain) {
    return address.equals(SCHEME + domain)
        || (address.contains("://") && address.substring(address.indexOf('#') + 1).equals(domain));
  }

  /// Null unless virsh has a local default connection other than the system's.
  public @Nullable String defaultUri() {
    return context.internals().hypervisors().defaultUri(context.environment()).orElse(null);
  }

  /// The addresses of the domains that are not registered.
  public List<String> unregistered() {
    return List.copyOf(context.internals().hypervisors().unregistered(defaultUri()).keySet());
  }

  /// The domains that are not registered, as the API lists them.
  public List<Domain> list() {
    return context.internals().hypervisors().unregistered(defaultUri()).entrySet().stream()
        .map(each ->
            new Domain(each.getKey().substring(SCHEME.length()), UUID.fromString(each.getValue())))
        .toList();
  }

  /// The refusal of a name that means one VM to Varve, and another domain to libvirt.
  public static ApiException ambiguous(String name) {
    return new ApiException(
        Problem.of(
            422,
            "vm-refused",
            "'%s' is the name of a registered VM, and of a different libvirt domain"
                .formatted(name),
            "Rename the registered one: varve vm rename %s NEW-NAME".formatted(name)));
  }

  /// The same, with both domains.
  public static ApiException ambiguous(VmDirectory.Ambiguity name) {
    return new ApiException(
        Problem.of(
            422,
            "vm-refused",
            "'%1$s' means two VMs: Varve's VM '%1$s', whose domain is %2$s, and the libvirt domain '%1$s' (%3$s)"
                .formatted(
                    name.name(),
                    name.domain() == null ? "gone" : "'" + name.domain() + "'",
                    name.otherUuid()),
            "Rename Varve's VM: varve vm rename %s %s. Or rename the other domain with virsh domrename."
                .formatted(name.name(), name.suggestion())));
  }

  /// The addresses of the unregistered domains that have this name, or `URI#NAME`. Empty for a
  /// caller who may not list them.
  public List<String> unregistered(String domain) {
    if (!context.caller().has(Permission.ADMINISTER)) {
      return List.of();
    }
    if (domain.contains("://")) {
      return find(domain).filter(found -> found.vm() == null).map(Mirrors.Domain::address).stream()
          .toList();
    }
    return unregistered().stream().filter(address -> isAt(address, domain)).toList();
  }

  /// Like [#unregistered(String)], for a name that is refused if there is no such domain. A libvirt
  /// that is unreachable is only a warning then.
  public List<String> search(String domain) {
    try {
      return unregistered(domain);
    } catch (VarveException e) {
      context.warn("libvirt was not asked for a domain of that name: " + e.reason());
      return List.of();
    }
  }

  /// Puts the URI of the default connection before the name of a domain, if it is meant.
  public String qualify(String domain) {
    String uri = domain.isEmpty() || domain.contains("/") ? null : defaultUri();
    if (uri == null) {
      return domain;
    }
    String qualified = uri + "#" + domain;
    if (!isReachable("")) {
      return qualified;
    }
    return find(domain).isEmpty() && isReachable(uri + "#") && find(qualified).isPresent()
        ? qualified
        : domain;
  }

  /// Like [#qualify], but leaves the name of a registered VM as it is.
  public String vmOrDomain(String name) {
    return context.internals().vmDirectory().find(name).isPresent() ? name : qualify(name);
  }

  /// The connection for a request that names no domain; null for the system's.
  public @Nullable String connection(@Nullable String requested) {
    String uri = requested == null ? defaultUri() : null;
    if (uri == null) {
      return requested;
    }
    if (!isReachable("")) {
      return uri;
    }
    context.warn("this uses qemu:///system, while virsh's default connection is " + uri);
    return null;
  }

  /// @param domain `NAME` for the system's libvirt, or `URI#NAME`
  public Optional<Mirrors.Domain> find(String domain) {
    return context.internals().mirrors().domain(SCHEME + domain);
  }

  /// The operation that follows reports why the chosen connection fails.
  private boolean isReachable(String prefix) {
    try {
      context.internals().mirrors().domains(SCHEME + prefix + "*");
      return true;
    } catch (VarveException _) {
      return false;
    }
  }
}
