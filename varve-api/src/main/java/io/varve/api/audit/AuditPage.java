// SPDX-License-Identifier: Apache-2.0
package io.varve.api.audit;

import io.varve.api.Doc;
import java.util.List;

@Doc("A part of the audit log.")
public record AuditPage(
    @Doc("Oldest first. For older records, pass the first ID as `before`.")
        List<AuditRecord> records,
    @Doc("Pass it as `after` to get the records that follow, here or from the event stream.")
        long cursor) {}
