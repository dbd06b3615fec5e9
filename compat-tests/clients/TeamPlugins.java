import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;

import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.AuthenticationContext;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.KafkaPrincipalSerde;
import org.apache.kafka.common.security.auth.SaslAuthenticationContext;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.authorizer.AuthorizerServerInfo;

/**
 * A principal builder and an authorizer for Apache Kafka 2.8 to 4.4. A controller decides a forwarded request rightly only if it has
 * both classes, and the key {@code teams.denied.topic}.
 */
public final class TeamPlugins {
    private TeamPlugins() {}

    /** Kafka's own serialization would lose the team. */
    static final class Member extends KafkaPrincipal {
        final String team;

        Member(String name, String team) {
            super(USER_TYPE, name);
            this.team = team;
        }
    }

    /** Each SASL user is in the team of the same name. */
    public static final class Builder implements KafkaPrincipalBuilder, KafkaPrincipalSerde {
        @Override
        public KafkaPrincipal build(AuthenticationContext context) {
            boolean isSasl = context instanceof SaslAuthenticationContext;
            String name = isSasl ? ((SaslAuthenticationContext) context).server().getAuthorizationID() : "ANONYMOUS";
            return new Member(name, name);
        }

        @Override
        public byte[] serialize(KafkaPrincipal principal) {
            return (principal.getName() + "/" + ((Member) principal).team).getBytes(StandardCharsets.UTF_8);
        }

        @Override
        public KafkaPrincipal deserialize(byte[] bytes) {
            String[] parts = new String(bytes, StandardCharsets.UTF_8).split("/");
            return new Member(parts[0], parts[1]);
        }
    }

    /** A team may use the resources whose names begin with its own, except for one topic. ACLs are accepted, and have no effect. */
    public static final class Rules implements Authorizer {
        private List<String> superUsers;
        private String deniedTopic;

        @Override
        public void configure(Map<String, ?> configs) {
            superUsers = Arrays.asList(configs.get("super.users").toString().split(";"));
            deniedTopic = configs.get("teams.denied.topic").toString();
        }

        @Override
        public Map<Endpoint, ? extends CompletionStage<Void>> start(AuthorizerServerInfo server) {
            return server.endpoints().stream().collect(Collectors.toMap(it -> it, it -> CompletableFuture.completedFuture(null)));
        }

        @Override
        public List<AuthorizationResult> authorize(AuthorizableRequestContext context, List<Action> actions) {
            return actions.stream()
                    .map(it -> allows(context.principal(), it) ? AuthorizationResult.ALLOWED : AuthorizationResult.DENIED)
                    .collect(Collectors.toList());
        }

        private boolean allows(KafkaPrincipal principal, Action action) {
            if (superUsers.contains(principal.toString())) {
                return true;
            }
            if (action.resourcePattern().resourceType() == ResourceType.CLUSTER) {
                return action.operation().name().equals("IDEMPOTENT_WRITE");
            }
            String name = action.resourcePattern().name();
            return name.startsWith(((Member) principal).team + "-") && !name.equals(deniedTopic);
        }

        @Override
        public List<? extends CompletionStage<AclCreateResult>> createAcls(AuthorizableRequestContext context, List<AclBinding> acls) {
            return acls.stream().map(it -> CompletableFuture.completedFuture(AclCreateResult.SUCCESS)).collect(Collectors.toList());
        }

        @Override
        public List<? extends CompletionStage<AclDeleteResult>> deleteAcls(
                AuthorizableRequestContext context, List<AclBindingFilter> filters) {
            AclDeleteResult none = new AclDeleteResult(List.of());
            return filters.stream().map(it -> CompletableFuture.completedFuture(none)).collect(Collectors.toList());
        }

        @Override
        public Iterable<AclBinding> acls(AclBindingFilter filter) {
            return List.of();
        }

        @Override
        public void close() {}
    }
}
