import CWebAssets

/// The web dashboard on the admin port, which shows the state and history of the cluster.
///
/// It loads no external resources, and polls the node only while it is visible.
enum DashboardPage {
    /// The page with its style sheet and scripts inlined, as the Content-Security-Policy requires.
    static let text: String = String(cString: martlet_dashboard_html())
        .replacing(
            #"<link rel="stylesheet" href="dashboard.css">"#,
            with: "<style>\n\(String(cString: martlet_dashboard_css()))</style>"
        )
        .replacing(#" src="charts.js">"#, with: ">\n" + String(cString: martlet_charts_js()))
        .replacing(#" src="dashboard.js">"#, with: ">\n" + String(cString: martlet_dashboard_js()))
}
