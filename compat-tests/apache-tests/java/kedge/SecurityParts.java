package kedge;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.IOException;
import java.lang.reflect.Field;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData.AclCreationResult;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData.DeleteAclsFilterResult;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.common.requests.DescribeDelegationTokenRequest;
import org.apache.kafka.common.requests.DescribeDelegationTokenResponse;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsRequest;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsResponse;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.security.token.delegation.TokenInformation;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;

/** A broker's authorizer and its caches of credentials, answered with admin requests. */
final class SecurityParts {
    private final Node node;

    SecurityParts(Node node) {
        this.node = node;
    }

    Optional<Authorizer> authorizer() {
        return Optional.ofNullable(node.properties.hasAuthorizer() ? Call.standIn(Authorizer.class, this::answer) : null);
    }

    private Object answer(Call call) throws IOException {
        return switch (call.method()) {
            case "acls" -> acls(call.argument(0));
            case "createAcls" -> createAcls(call.argument(1)).stream().map(it -> completedFuture(result(it))).toList();
            case "deleteAcls" -> deleteAcls(call.argument(1)).stream().map(it -> completedFuture(result(it))).toList();
            default -> throw call.unsupported();
        };
    }

    private List<AclBinding> acls(AclBindingFilter filter) throws IOException {
        DescribeAclsResponse response =
                node.ask(new DescribeAclsRequest.Builder(filter).build(), DescribeAclsResponse.class);
        response.error().error().maybeThrow();
        return DescribeAclsResponse.aclBindings(response.acls());
    }

    private List<AclCreationResult> createAcls(List<AclBinding> acls) throws IOException {
        CreateAclsRequestData request = new CreateAclsRequestData();
        request.setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        return node.ask(new CreateAclsRequest.Builder(request).build(), CreateAclsResponse.class).results();
    }

    private List<DeleteAclsFilterResult> deleteAcls(List<AclBindingFilter> filters) throws IOException {
        DeleteAclsRequestData request = new DeleteAclsRequestData();
        request.setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        return node.ask(new DeleteAclsRequest.Builder(request).build(), DeleteAclsResponse.class).filterResults();
    }

    private static AclCreateResult result(AclCreationResult result) {
        Errors error = Errors.forCode(result.errorCode());
        return error == Errors.NONE
                ? AclCreateResult.SUCCESS
                : new AclCreateResult(error.exception(result.errorMessage()));
    }

    private static AclDeleteResult result(DeleteAclsFilterResult result) {
        Errors error = Errors.forCode(result.errorCode());
        if (error != Errors.NONE) {
            return new AclDeleteResult(error.exception(result.errorMessage()));
        }
        return new AclDeleteResult(result.matchingAcls().stream()
                .map(acl -> new AclDeleteResult.AclBindingDeleteResult(DeleteAclsResponse.aclBinding(acl)))
                .toList());
    }

    List<TokenInformation> tokens() throws IOException {
        DescribeDelegationTokenRequest request = new DescribeDelegationTokenRequest.Builder(null).build();
        List<DelegationToken> tokens = node.ask(request, DescribeDelegationTokenResponse.class).tokens();
        return tokens.stream().map(DelegationToken::tokenInfo).toList();
    }

    /** Tests read the final field {@code credentialCache}, which a stand-in for the provider could not intercept. */
    CredentialProvider credentialProvider() throws ReflectiveOperationException {
        CredentialProvider provider = new CredentialProvider(List.of(), null);
        Field field = CredentialProvider.class.getField("credentialCache");
        field.setAccessible(true);
        field.set(provider, Call.standIn(field.getType(), Call.only("cache", cache ->
                cache.returning("get", get -> credential(cache.argument(0), get.argument(0))))));
        return provider;
    }

    /** Tests only wait for a user to appear, so the credential has no keys. It is null for an unknown user. */
    private ScramCredential credential(String mechanism, String user) throws IOException {
        DescribeUserScramCredentialsRequest request =
                new DescribeUserScramCredentialsRequest.Builder(new DescribeUserScramCredentialsRequestData()).build();
        return node.ask(request, DescribeUserScramCredentialsResponse.class).data().results().stream()
                .filter(result -> result.user().equals(user))
                .flatMap(result -> result.credentialInfos().stream())
                .filter(info -> info.mechanism() == ScramMechanism.fromMechanismName(mechanism).type())
                .map(info -> new ScramCredential(new byte[0], new byte[0], new byte[0], info.iterations()))
                .findAny()
                .orElse(null);
    }
}
