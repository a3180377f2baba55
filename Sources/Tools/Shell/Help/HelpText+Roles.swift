/// Help on roles and permissions.
extension HelpText {
    static let roleStatements: [HelpTopic] = [
        HelpTopic(
            "CREATE ROLE", aliases: ["ROLES"],
            syntax: "CREATE ROLE [IF NOT EXISTS] <name> [WITH <role_option> [AND …]]",
            """
            LOGIN and SUPERUSER are false by default. See also HELP GRANT.

              CREATE ROLE web WITH GENERATED PASSWORD AND LOGIN = true;
            """),
        HelpTopic(
            "ALTER ROLE",
            syntax: "ALTER ROLE [IF EXISTS] <role> WITH <role_option> [AND …]",
            "Changes the password or the options of a role."),
        HelpTopic("DROP ROLE", syntax: "DROP ROLE [IF EXISTS] <role>", "Removes a role and its permissions."),
        HelpTopic(
            "CREATE USER",
            syntax: "CREATE USER [IF NOT EXISTS] <name> <user_options>",
            "The legacy form of CREATE ROLE. The role can log in."),
        HelpTopic(
            "ALTER USER",
            syntax: "ALTER USER [IF EXISTS] <role> <user_options>",
            "The legacy form of ALTER ROLE."),
        HelpTopic("DROP USER", syntax: "DROP USER [IF EXISTS] <role>", "The legacy form of DROP ROLE."),
        HelpTopic(
            "GRANT", aliases: ["PERMISSIONS", "GRANT ROLE"],
            syntax: """
                GRANT <permissions> ON <resource> TO <role>
                GRANT <role> TO <role>
                """,
            """
            A role inherits the permissions of the roles that are granted to it.

              GRANT SELECT, MODIFY ON KEYSPACE shop TO web;
            """),
        HelpTopic(
            "REVOKE", aliases: ["REVOKE ROLE"],
            syntax: """
                REVOKE <permissions> ON <resource> FROM <role>
                REVOKE <role> FROM <role>
                """,
            "The change also applies to open connections."),
        HelpTopic(
            "LIST PERMISSIONS",
            syntax: "LIST <permissions> [ON <resource>] [OF <role>] [NORECURSIVE]",
            """
            Lists the permissions that have been granted.

              LIST ALL PERMISSIONS OF web;
            """),
        HelpTopic(
            "LIST ROLES",
            syntax: "LIST ROLES [OF <role>] [NORECURSIVE]",
            "Lists all roles, or those granted to a role."),
        HelpTopic("LIST USERS", syntax: "LIST USERS", "Lists the roles that can log in."),
        HelpTopic("LIST SUPERUSERS", syntax: "LIST SUPERUSERS", "Lists the roles with superuser status."),
        HelpTopic(
            "CREATE SERVICE LEVEL",
            syntax: """
                CREATE SERVICE LEVEL [IF NOT EXISTS] <name>
                  [WITH {shares = <number> | timeout = <duration> |
                  workload_type = '<workload>'} [AND …]]
                """,
            "Sets a priority: 1 to 1000 shares (the default). The workload 'batch' has 100."),
        HelpTopic(
            "ALTER SERVICE LEVEL",
            syntax: """
                ALTER SERVICE LEVEL <name>
                  WITH {shares = <number> | timeout = <duration> |
                  workload_type = '<workload>'} [AND …]
                """,
            "Changes a service level. Null resets an option."),
        HelpTopic(
            "DROP SERVICE LEVEL", syntax: "DROP SERVICE LEVEL [IF EXISTS] <name>",
            "Detaches a service level from all roles, and removes it."),
        HelpTopic(
            "ATTACH", syntax: "ATTACH SERVICE LEVEL <name> TO <role>",
            "Applies a service level to a role and its members."),
        HelpTopic("DETACH", syntax: "DETACH SERVICE LEVEL FROM <role>", "Removes a role's service level."),
        HelpTopic(
            "LIST SERVICE LEVEL",
            syntax: """
                LIST {SERVICE LEVEL <name> | ALL [ATTACHED] SERVICE LEVELS |
                  {ATTACHED | EFFECTIVE} SERVICE LEVEL OF <role>}
                """,
            "Lists service levels, or the roles that have them."),
        HelpTopic(
            "ADD IDENTITY",
            syntax: "ADD IDENTITY [IF NOT EXISTS] '<identity>' TO ROLE <role>",
            "Binds the identity in a client certificate to a role."),
        HelpTopic(
            "DROP IDENTITY",
            syntax: "DROP IDENTITY [IF EXISTS] '<identity>'",
            "Removes the binding of a certificate identity to its role."),
    ]
}
