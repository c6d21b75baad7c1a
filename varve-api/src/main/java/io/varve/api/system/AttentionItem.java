// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Something that an administrator should look at.")
public record AttentionItem(
    @Doc("Why.") AttentionKind kind,
    @Doc("What the subject is.") SubjectKind subjectKind,
    @Doc("The pool, VM, disk or job.") String subject,
    @Doc("What is wrong.") String message,
    @Doc("What to do. It discards no data.") Fix fix,
    @Doc("True if data is at risk or something that was set up is not happening; false for advice.")
        boolean urgent,
    @Doc("The condition; more specific than `kind`.") FindingCode code,
    @Doc("Other fixes, best first.") List<Fix> alternatives,
    @Doc("What it concerns, as `vm:NAME`, `disk:ADDRESS` or `pool:NAME`.") List<String> affects,
    @Doc("The destination that has failed, is behind or keeps too much; the first of several.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String destination) {}
